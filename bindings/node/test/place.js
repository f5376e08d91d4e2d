/** A place of its own for each file of tests: three real lock servers, and no trace of this user's locks. */

import {execFile, spawn} from "node:child_process";
import {existsSync, mkdtempSync, rmSync, writeFileSync} from "node:fs";
import {tmpdir} from "node:os";
import {join} from "node:path";
import {createInterface} from "node:readline";
import {after, before} from "node:test";
import {setTimeout as sleep} from "node:timers/promises";
import {fileURLToPath} from "node:url";

import {agent} from "../agent.cjs";

const PATIENCE = 120_000; // ms; what takes milliseconds has failed by then on any machine
const PACKAGE = new URL("../dexlock.js", import.meta.url);
const SERVER = fileURLToPath(new URL("../../../tests/servers/native", import.meta.url));

const started = [];
const servers = [];

export async function eventually(isTrue) {
  const end = performance.now() + PATIENCE;
  while (!(await isTrue())) {
    if (performance.now() > end) {
      throw new Error(`gave up waiting until ${isTrue}`);
    }
    await sleep(20);
  }
}

export function usePlace(serverNames = ["a", "b", "c"]) {
  const place = mkdtempSync(join(tmpdir(), "dexlock."));

  before(async () => {
    for (const name of Object.keys(process.env)) {
      if (/^(DEXLOCK|XDG)_/.test(name) && name !== "DEXLOCK_BIN") {
        delete process.env[name];
      }
    }
    Object.assign(process.env, {HOME: place, DEXLOCK_STATE: join(place, "state"), DEXLOCK_CONF: place});
    if (process.env.DEXLOCK_BIN) {
      process.env.PATH = `${process.env.DEXLOCK_BIN}:${process.env.PATH}`;
    }
    const sockets = serverNames.map((name) => join(place, `${name}.sock`));
    writeFileSync(join(place, "lock_servers"), sockets.map((socket) => `unix:${socket}`).join(" "));
    for (const socket of sockets) {
      servers.push(start(SERVER, ["run", `${socket}.store`, "--listen", `unix:${socket}`], {stdio: "ignore"}));
      servers.at(-1).unref(); // Node.js 18.18 runs after() only once the event loop is empty.
    }
    await eventually(() => sockets.every(existsSync));
  });

  after(async () => {
    const last = agent(); // it has the environment of these tests
    last.process.stdin.end();
    await eventually(() => last.ended);
    for (const process of started) {
      process.kill("SIGKILL");
    }
    await eventually(() => started.every(hasEnded));
    rmSync(place, {recursive: true});
  });
}

export function start(program, words, options) {
  const process = spawn(program, words, {detached: true, ...options});
  started.push(process);
  return process;
}

/** Runs a module beside the test. What it prints is read with said(). */
export function startNode(module, environment = {}) {
  const program = start(process.execPath,
    ["--input-type=module", "-e", `import * as dexlock from ${JSON.stringify(PACKAGE.href)};\n${module}`],
    {stdio: ["ignore", "pipe", "inherit"], env: {...process.env, ...environment}});
  const lines = createInterface({input: program.stdout})[Symbol.asyncIterator]();
  program.said = async () => (await lines.next()).value;
  return program;
}

export function hasEnded(process) {
  return process.exitCode !== null || process.signalCode !== null;
}

export function signalAgent(signal) {
  agent().process.kill(signal);
}

export function signalServers(signal) {
  for (const server of servers) {
    server.kill(signal);
  }
}

export function isFree(name) {
  return new Promise((resolve) => {
    execFile("dex-lock", ["run", "--try", name, "true"], (error) => resolve(error === null));
  });
}
