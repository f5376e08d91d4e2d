// Delays the default action of SIGTERM in a container. The container ends with the program, and the kernel would kill
// the agent before it has released the locks.
//
// Our listener is installed only while there is no other, because libraries such as signal-exit count the listeners. It
// stays after the last release, because Node.js would drop a signal that is pending when its last listener is removed.
"use strict";

const {setImmediate} = require("node:timers");
const {isMainThread} = require("node:worker_threads");

const {sharedByCopies} = require("./copies.cjs");

/** @typedef {{hasLocks: () => boolean, finish: () => void}} Holder */

/** @type {Set<Holder>} */
const holders = new Set();
let isJustAdded = false; // Deno also passes a signal to a listener that is added while another one handles it.

function onSigterm() {
  if (process.listenerCount("SIGTERM") === 1 && !isJustAdded) {
    process.off("SIGTERM", onSigterm);
    holders.forEach((holder) => holder.finish());
    process.kill(process.pid, "SIGTERM");
  }
}

// A pending signal does not keep the event loop alive, so the program would exit with 0 without another iteration.
function receivePendingSignal() {
  setImmediate(() => {});
}

function update() {
  const count = process.listenerCount("SIGTERM");
  if (count > 1) {
    process.off("SIGTERM", onSigterm).off("beforeExit", receivePendingSignal);
  } else if (count === 0 && [...holders].some((holder) => holder.hasLocks())) {
    process.on("SIGTERM", onSigterm).off("beforeExit", receivePendingSignal).once("beforeExit", receivePendingSignal);
    isJustAdded = true;
    queueMicrotask(() => isJustAdded = false);
  }
}

/**
 * Calls `holder.finish()` before the process dies of a SIGTERM that the program does not handle. Call this for each lock.
 * @param {Holder} holder
 */
function beforeSigterm(holder) {
  if (!isMainThread || process.pid === 1) { // Process 1 ignores a signal without a handler.
    return;
  }
  if (holders.size === 0) {
    process.on("newListener", (event) => event === "SIGTERM" && queueMicrotask(update));
    process.on("removeListener", (event, listener) => event === "SIGTERM" && listener !== onSigterm && update());
  }
  holders.add(holder);
  update();
}

module.exports = sharedByCopies("sigterm.1", {beforeSigterm});
