// Reads the lines that an agent prints, either from the event loop or while the program blocks that loop.
"use strict";

const {closeSync, constants, openSync, readSync} = require("node:fs");
const {StringDecoder} = require("node:string_decoder");

const chunk = Buffer.alloc(65536);

/**
 * Deno does not let a program read the descriptor of a pipe, but on Linux the pipe can be opened again.
 * @param {number} fd
 */
function readReopened(fd) {
  const file = openSync(`/proc/self/fd/${fd}`, constants.O_RDONLY | constants.O_NONBLOCK);
  try {
    return readSync(file, chunk);
  } finally {
    closeSync(file);
  }
}

class AgentOutput {
  hasEnded = false;
  #stream;
  #onLine;
  #decoder = new StringDecoder();
  #text = ""; // This has been read, but not passed on yet.

  /**
   * @param {import("node:net").Socket} stream
   * @param {(line: string) => void} onLine
   */
  constructor(stream, onLine) {
    this.#stream = stream;
    this.#onLine = onLine;
    stream.on("error", () => {}).on("data", (bytes) => this.#take(bytes));
  }

  /** Passes on the lines that have arrived, without waiting for more. Returns false if nothing has arrived. */
  readNow() {
    this.#stream.read(); // What the stream has buffered comes first.
    let hasRead = false;
    for (let length; (length = this.#readChunk()) > 0; hasRead = true) {
      this.#take(chunk.subarray(0, length));
    }
    return hasRead;
  }

  /** Drops what has arrived, and returns true if the agent has closed its output. */
  skipToEnd() {
    while (this.#readChunk() > 0);
    return this.hasEnded;
  }

  // Node.js has no public way to read from a child synchronously.
  #readChunk() {
    try {
      const {fd} = Reflect.get(this.#stream, "_handle");
      const length = process.versions.deno ? readReopened(fd) : readSync(fd, chunk);
      this.hasEnded = length === 0;
      return length;
    } catch {
      this.hasEnded ||= this.#stream.destroyed;
      return 0; // The usual error is EAGAIN.
    }
  }

  /**
   * A line can lead to readNow(), so it is removed before it is passed on.
   * @param {Buffer} bytes
   */
  #take(bytes) {
    this.#text += this.#decoder.write(bytes);
    for (let end; (end = this.#text.indexOf("\n")) >= 0;) {
      const line = this.#text.slice(0, end);
      this.#text = this.#text.slice(end + 1);
      this.#onLine(line);
    }
  }
}

module.exports = {AgentOutput};
