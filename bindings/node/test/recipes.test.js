// Runs each printed recipe that holds a lock through a loss, a timeout and SIGTERM. Each run has its own store.

import assert from "node:assert/strict";
import {execFile} from "node:child_process";
import {existsSync, mkdtempSync, readFileSync, writeFileSync} from "node:fs";
import {createRequire} from "node:module";
import {join} from "node:path";
import {test} from "node:test";
import {promisify} from "node:util";

import {Client} from "../dexlock.js";
import {REPORTS_CHILDREN, TOOLS, eventually, hasEnded, installRelease, recipesOf, start, usePlace} from "./place.js";

usePlace([]);

// `before` and `after` surround the printed code. A lock with a stop timeout `outlives` a program that SIGTERM kills.
const CLIENT = "const locks = new dexlock.Client(process.env.DATABASE_URL);";
const IMPORTS = `import * as dexlock from "dexlock"; ${CLIENT}`;
const RECIPES = {
  "dexlock for Node.js": {lock: "deploy", outlives: true},
  "Take a lock": {lock: "deploy", before: IMPORTS, needsTypeScript: true},
  "Use a semaphore in several tasks": {lock: "downloads", before: IMPORTS},
  "Monitor a job": {lock: "backup", before: IMPORTS},
  "Reserve a lock": {lock: "staging", before: IMPORTS},
  "Store a value, and elect a leader": {lock: "leader", campaigns: true},
  "A cluster": {lock: "migrate", type: "cjs", before: 'require("node:cluster").isPrimary = false;'},
  "Once per tick": {lock: "sync", type: "cjs", after: `const dexlock = require("dexlock"); ${CLIENT} oncePerTick(locks, "sync", 300_000, work);`},
};
const WITHOUT_WORK = ["A test fixture"]; // package.test.js runs it.

// This is the application. Its work is a child that needs a while to stop: it ignores SIGTERM, and ends with its input.
// SIGHUP stands for the work's timeout. The program survives an error, as a server does.
const APPLICATION = `
  const {spawn} = require("node:child_process");
  const log = (line) => require("node:fs").appendFileSync("log", line + "\\n");
  function work(...given) {
    const signal = given.at(-1);
    signal.throwIfAborted();
    return new Promise((_, reject) => {
      signal.addEventListener("abort", () => (log("stopped"), reject(signal.reason)));
      process.once("SIGHUP", () => {
        const timeout = new AbortController();
        const child = spawn("sh", ["-c", "trap '' TERM; echo; read -r _"], {signal: timeout.signal, stdio: [0, "pipe", 2]});
        child.on("error", reject).stdout.once("data", () => timeout.abort());
      });
      log("working");
    });
  }
  Object.assign(globalThis, {work, store: work, deploy: work, download: work, backUp: work, lead: work, migrate: work});
  Object.assign(globalThis, {config: {databaseUrl: process.env.DATABASE_URL}, rows: [1], urls: [1], startServer() {}});
  Symbol.asyncDispose ??= Symbol.for("nodejs.asyncDispose");
  console.error = (text) => log("failed: " + text);
  process.on("uncaughtException", (error) => log("failed: " + (error.name === "SuppressedError" ? error.error : error).message));
`;

const EVENTS = {
  async "a lost lock"({row, holders, logged, dexLock}) {
    const [{token}] = await holders();
    await dexLock("break", row.lock, "--token", String(token));
    await logged(/^working\nstopped\nfailed: .* is lost/);
    if (row.campaigns) {
      await logged(/\nworking\n$/);
    }
  },
  async "a timeout"({program, holders, logged}) {
    const [{token}] = await holders();
    const isHeld = async () => (await holders()).some((holder) => holder.token === token);
    program.kill("SIGHUP");
    await logged(/^working\nfailed: .*aborted/);
    assert.ok(await isHeld());
    program.stdin.end();
    await eventually(async () => !await isHeld());
  },
  async SIGTERM({row, program, holders, logged, client}) {
    program.kill("SIGTERM");
    await eventually(() => hasEnded(program));
    assert.equal(program.signalCode ?? program.exitCode, row.campaigns ? 0 : "SIGTERM");
    await logged(row.campaigns ? /^working\nstopped\n$/ : /^working\n$/);
    await eventually(async () => (await holders()).length === (row.outlives ? 1 : 0));
    assert.notEqual((await client.lastJob(row.lock))?.succeeded, true);
  },
};

function programOf(code, {before = "", after = "", needsTypeScript = false}) {
  const text = `${before}\n${code}\n${after}`;
  return needsTypeScript ?
    createRequire(import.meta.url)(join(TOOLS, "typescript")).transpile(text, {target: "es2022", module: "esnext"}) : text;
}

async function run(row, text, event) {
  const cwd = mkdtempSync(join(process.env.HOME, "recipe"));
  const [file, log, servers] = [`main.${row.type ?? "mjs"}`, join(cwd, "log"), `dir:${cwd}/locks`];
  writeFileSync(join(cwd, file), text);
  const env = {...process.env, DATABASE_URL: servers, DEXLOCK_SERVERS: servers, DEXLOCK_CONF: undefined, DEXLOCK_STATE: `${cwd}/state`};
  const program = start(process.execPath, ["--require", "../application.cjs", file], {cwd, env, stdio: ["pipe", "ignore", "inherit"]});
  const client = new Client({servers, stateDir: env.DEXLOCK_STATE});
  const logged = (pattern) => eventually(() => existsSync(log) && pattern.test(readFileSync(log, "utf8")));
  try {
    await logged(/^working\n/);
    await event({
      row, program, client, logged,
      holders: async () => (await client.inspect(row.lock)).holders,
      dexLock: (...words) => promisify(execFile)("dex-lock", words, {env}),
    });
  } catch (error) {
    throw new Error(`the recipe logged: ${existsSync(log) && readFileSync(log, "utf8")}`, {cause: error});
  } finally {
    program.kill("SIGKILL");
    await client.close();
  }
}

// A holder learns of a break at its next renewal, so the runs wait together.
test("recipes", {concurrency: 8}, async (t) => {
  installRelease(process.env.HOME);
  writeFileSync(join(process.env.HOME, "application.cjs"), APPLICATION);
  const printed = ["bindings/node/README.md", "README.md", "docs/library.md"].flatMap(recipesOf)
    .filter(([heading, code]) => /\.(withLock|lock)\(/.test(code) && !WITHOUT_WORK.includes(heading));
  assert.deepEqual(printed.map(([heading]) => heading), Object.keys(RECIPES));
  await Promise.all(Object.entries(EVENTS).flatMap(([what, event]) => printed.map(([heading, code]) =>
    t.test(`${heading}: ${what}`, {skip: what === "a timeout" && code.includes("await using") && !REPORTS_CHILDREN}, () =>
      run(RECIPES[heading], programOf(code, RECIPES[heading]), event)))));
});
