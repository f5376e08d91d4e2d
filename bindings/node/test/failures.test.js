// Crashes, outages, broken locks, blocked event loops and exhausted resources.

import assert from "node:assert/strict";
import {execFileSync, spawnSync} from "node:child_process";
import {once} from "node:events";
import {readFileSync} from "node:fs";
import {test} from "node:test";

import * as dexlock from "../dexlock.js";
import {eventually, isFree, signalAgent, signalServers, startNode, usePlace} from "./place.js";

usePlace();

const PACKAGE = JSON.stringify(new URL("../dexlock.js", import.meta.url).href);
const AGENT = JSON.stringify(new URL("../agent.cjs", import.meta.url).href);
const HAS_NAMESPACES = spawnSync("unshare", ["-pf", "--mount-proc", "true"]).status === 0;

function hasExited(pid) {
  try {
    return readFileSync(`/proc/${pid}/stat`, "latin1").includes(") Z ");
  } catch {
    return true;
  }
}

/** Runs a module to its end below the command `wrapper`, and returns its output. */
function outputOf(wrapper, module) {
  const words = [...wrapper, process.execPath, "--input-type=module", "-e",
    `import * as dexlock from ${PACKAGE};\n${module}`];
  return execFileSync(words[0], words.slice(1), {encoding: "utf8", timeout: 120_000}).trim();
}

test("Bun is refused by name", () => {
  assert.match(outputOf([], `
    process.versions.bun = "1.3.11";
    await dexlock.lock("bun").catch((error) => console.log(error instanceof dexlock.DexLockError, error.message));`),
  /^true .* does not support Bun/);
});

async function isFreeAfter(name, options, work, end) {
  const program = startNode(`
    import {spawn} from "node:child_process";
    process.on("uncaughtExceptionMonitor", (error) => { error.stack = "an expected error"; });
    await dexlock.lock("${name}", {timeout: 3_600_000, ${options}});
    ${work};
    console.log((await import(${AGENT})).agent().process.pid);
    ${end};
  `);
  const agent = await program.said();
  await eventually(() => hasExited(agent));
  const free = await isFree(name);
  if (work) {
    process.kill(-program.pid, "SIGKILL");
  }
  return free;
}

test("a crash leaves the lease to expire if work may be running", async () => {
  const child = 'spawn("sleep", ["600"])';
  const kill = 'process.kill(process.pid, "SIGKILL")';
  assert.equal(await isFreeAfter("child", "", child, kill), false);
  assert.equal(await isFreeAfter("thrown", "", child, "setImmediate(() => { throw new Error(); })"), false);
  assert.equal(await isFreeAfter("stop", "stopTimeout: 5000", "", kill), false);
  assert.equal(await isFreeAfter("normal", "stopTimeout: 5000", child, "process.exit(3)"), true);
});

test("the first process of a container releases its locks after its last work", {skip: !HAS_NAMESPACES}, async () => {
  assert.equal(outputOf(["unshare", "-pf", "--mount-proc"], `
    import {spawnSync} from "node:child_process";
    await dexlock.lock("first", {timeout: 3_600_000});
    await new dexlock.Client({configDir: process.env.DEXLOCK_CONF}).lock("second", {timeout: 3_600_000});
    process.on("exit", () => console.log(spawnSync("dex-lock", ["run", "--try", "first", "true"]).status));
    setImmediate(() => process.exit(0));
  `), "124");
  assert.ok(await isFree("first"));
  assert.ok(await isFree("second"));
});

test("a hidden /proc/uptime is named, with the setting that hides it", {skip: !HAS_NAMESPACES}, () => {
  const hidden = ["unshare", "-pfm", "sh", "-c", 'mount -t proc -o subset=pid proc /proc && exec "$@"', "sh"];
  assert.match(outputOf(hidden, `
    await dexlock.lock("x").catch((error) => console.log(error.code, error.message));
  `), /^bad_config .*\/proc\/uptime.*ProcSubset=all/);
});

test("a job that blocks the event loop for longer than its timeout is recorded", async () => {
  const options = {once: "k", timeout: 5000};
  const [recorded, stoppedEarly] = await Promise.all([dexlock.lock("j", options), dexlock.lock("early", options)]);
  execFileSync("sleep", ["5.5"]);
  recorded.done();
  assert.equal(stoppedEarly.held, false);
  stoppedEarly.done();
  await Promise.all([recorded.release(), assert.rejects(stoppedEarly.release(), dexlock.Lost)]);
  await assert.rejects(dexlock.lock("j", options), dexlock.AlreadyDone);
  assert.equal(await dexlock.withLock("early", options, () => "runs again"), "runs again");
});

test("a successful exit finishes a job unless a signal handler calls it", async () => {
  const onSignal = 'process.on("SIGTERM", () => process.exit(0));';
  const interrupt = "process.kill(process.pid); await new Promise(() => {});";
  const job = (work) => `await dexlock.withLock("e", {once: "k"}, async () => { console.log("ran"); await 0; ${work} });`;
  assert.equal(outputOf([], onSignal + job(interrupt)), "ran");
  assert.equal(outputOf([], job(onSignal + interrupt)), "ran");
  assert.equal(outputOf([], job("process.exit(0);")), "ran");
  assert.equal(outputOf([], job("")), "");
});

test("a program without free descriptors keeps its lock, and can take another", () => {
  assert.equal(outputOf(["prlimit", "--nofile=100"], `
    import {closeSync, openSync} from "node:fs";
    const files = [];
    const fill = () => { try { for (;;) files.push(openSync("/dev/null")); } catch {} };
    console.log("");
    fill();
    await dexlock.lock("f").catch((error) => console.log(error.name, /too many files/.test(error.message)));
    files.splice(0).forEach((file) => closeSync(file));
    await dexlock.withLock("f", async (lock) => {
      fill();
      lock.check();
      await dexlock.withLock("g", (other) => console.log(other.held));
    });
  `), "DexLockError true\ntrue");
});

function zombiesAfterWorkers(wrapper, end) {
  return outputOf(wrapper, `
    import {spawnSync} from "node:child_process";
    import {once} from "node:events";
    import {Worker} from "node:worker_threads";
    for (let count = 0; count < 3; count++) {
      const worker = new Worker(\`import(${PACKAGE}).then((dexlock) => dexlock.withLock("w", () =>
        new dexlock.Client({configDir: process.env.DEXLOCK_CONF}).withLock("v", () => { ${end} })))\`,
        {eval: true, execArgv: []});
      await once(worker.on("message", () => worker.terminate()), "exit");
    }
    const children = spawnSync("ps", ["-o", "comm=", "--ppid", String(process.pid)], {encoding: "utf8"}).stdout;
    console.log(children.split("\\n").filter((name) => name.startsWith("dex-lock")).length);
  `);
}

test("worker threads leave no zombies", () => {
  assert.equal(zombiesAfterWorkers([], ""), "0");
  const terminated = 'require("node:worker_threads").parentPort.postMessage(0); return new Promise(() => {});';
  assert.equal(zombiesAfterWorkers([], terminated), "0");
});

test("worker threads leave no zombies in the first process of a container", {skip: !HAS_NAMESPACES}, () => {
  assert.equal(zombiesAfterWorkers(["unshare", "-pf", "--mount-proc"], ""), "0");
});

test("a harmless mistake in the options is a warning", async () => {
  for (const options of [{wait: -1}, {onWaiting: "log"}, {of: NaN}]) {
    const warned = once(process, "warning");
    await dexlock.withLock("o", options, () => {});
    assert.match((await warned)[0].message, new RegExp(Object.keys(options)[0]));
  }
  await assert.rejects(dexlock.withLock("o", {}), TypeError);
  await dexlock.withLock("o", {wait: Number.MAX_VALUE}, () => {});
});

test("a wait ends although the agent is stopped", async () => {
  await dexlock.withLock("s", () => {});
  signalAgent("SIGSTOP");
  await assert.rejects(dexlock.lock("s", {wait: 100}), /does not respond/);
  signalAgent("SIGCONT");
  await dexlock.withLock("s", {wait: 120_000}, () => {});
});

test("an outage is not reported as busy", async () => {
  signalServers("SIGKILL");
  await assert.rejects(dexlock.lock("x", {wait: 500}), dexlock.NoMajority);
});
