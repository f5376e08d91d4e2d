/** A place of its own for each file of tests: three real lock servers, and no trace of this user's locks. */

import {execFile, execFileSync, spawn, spawnSync} from "node:child_process";
import {cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync} from "node:fs";
import {machine, tmpdir} from "node:os";
import {join} from "node:path";
import {createInterface} from "node:readline";
import {after, before} from "node:test";
import {setTimeout as sleep} from "node:timers/promises";
import {fileURLToPath} from "node:url";

import {agent} from "../agent.cjs";

const PATIENCE = 120_000; // ms; what takes milliseconds has failed by then on any machine
const PACKAGE = new URL("../dexlock.js", import.meta.url);
const SERVER = fileURLToPath(new URL("../../../tests/servers/native", import.meta.url));

export const TOP = fileURLToPath(new URL("../../..", import.meta.url));
export const TOOLS = join(TOP, "build/node-tools/node_modules");

export const REPORTS_CHILDREN = !process.version.startsWith("v18."); // See children.cjs.
export const HAS_NAMESPACES = spawnSync("unshare", ["-pf", "--mount-proc", "true"]).status === 0;
export const CONTAINER = ["unshare", "-pf", "--mount-proc", "tini", "--"];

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
export function startNode(module, environment = {}, wrapper = []) {
  const [command, ...words] = [...wrapper, process.execPath, "--input-type=module", "-e",
    `import * as dexlock from ${JSON.stringify(PACKAGE.href)};\n${module}`];
  const program = start(command, words, {stdio: ["ignore", "pipe", "inherit"], env: {...process.env, ...environment}});
  const lines = createInterface({input: program.stdout})[Symbol.asyncIterator]();
  program.said = async () => (await lines.next()).value;
  return program;
}

/** Copies the package into the project, and adds the program as a release does. */
export function installRelease(project, name = "dexlock") {
  const target = join(project, "node_modules", name);
  cpSync(join(TOP, "bindings/node"), target, {recursive: true, filter: (path) => !path.endsWith("/node/test")});
  const program = execFileSync("sh", ["-c", "command -v dex-lock"], {encoding: "utf8"}).trim();
  const bundled = join(target, "bundled", `Linux-${machine()}`);
  mkdirSync(bundled, {recursive: true});
  // The program of a build finds its libraries only in its own place.
  writeFileSync(join(bundled, "dex-lock"), `#!/bin/sh\nexec '${program}' "$@"\n`, {mode: 0o755});
}

/** Returns the JavaScript blocks of a page, each with the heading above it. */
export function recipesOf(page) {
  const sections = readFileSync(join(TOP, page), "utf8").split(/^#+ /m);
  return sections.flatMap((text) => [...text.matchAll(/```js\n(.*?)```/gs)].map(([, code]) => [text.split("\n")[0], code]));
}

export function recipe(heading) {
  return new Map(recipesOf("bindings/node/README.md")).get(heading);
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
