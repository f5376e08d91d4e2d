// Crashes, outages, broken locks, blocked event loops and exhausted resources.

import assert from "node:assert/strict";
import {execFileSync, spawnSync} from "node:child_process";
import {once} from "node:events";
import {readFileSync} from "node:fs";
import {test} from "node:test";

import * as dexlock from "../dexlock.js";
import {REPORTS_CHILDREN, TOOLS, eventually, isFree, signalAgent, signalServers, start, startNode, usePlace} from "./place.js";

usePlace();

const PACKAGE = JSON.stringify(new URL("../dexlock.js", import.meta.url).href);
const AGENT = JSON.stringify(new URL("../agent.cjs", import.meta.url).href);
const SIGNAL_EXIT = JSON.stringify(`${TOOLS}/signal-exit/dist/mjs/index.js`);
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

test("a crash or an exit leaves the lease to expire if work may be running", async () => {
  const child = 'spawn("sleep", ["600"])';
  const kill = 'process.kill(process.pid, "SIGKILL")';
  assert.equal(await isFreeAfter("child", "", child, kill), false);
  assert.equal(await isFreeAfter("thrown", "", child, "setImmediate(() => { throw new Error(); })"), false);
  assert.equal(await isFreeAfter("stop", "stopTimeout: 5000", "", kill), false);
  assert.equal(await isFreeAfter("normal", "stopTimeout: 5000", child, "process.exit(3)"), false);
  assert.equal(await isFreeAfter("alone", "stopTimeout: 5000", "", "process.exit(3)"), true);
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
  await dexlock.withLock("j", options, () => execFileSync("sleep", ["5.5"]));
  await assert.rejects(dexlock.lock("j", options), dexlock.AlreadyDone);
});

test("a job that has seen its lease expire is not recorded", async () => {
  await assert.rejects(dexlock.withLock("early", {once: "k", timeout: 2000}, (lock) => {
    signalAgent("SIGSTOP");
    while (lock.held) {
      execFileSync("sleep", ["0.2"]);
    }
    signalAgent("SIGCONT");
  }), dexlock.Lost);
  assert.equal(await dexlock.withLock("early", {once: "k"}, () => "runs again"), "runs again");
});

test("an exit does not finish a job", async () => {
  const job = (work) => `await dexlock.withLock("e", {once: "k"}, (lock) => { console.log("ran"); ${work} });`;
  assert.equal(outputOf([], job("process.exit(0);")), "ran");
  assert.equal(outputOf([], job("lock.done(); process.exit(0);")), "ran");
  assert.equal(outputOf([], job("")), "");
});

async function startStubbornChild(t) {
  const child = start("sh", ["-c", "trap '' TERM; echo; read -r _"], {detached: false});
  t.after(() => child.stdin.end());
  await once(child.stdout, "data");
  return child;
}

async function assertHeldUntilEnd(name, child) {
  assert.equal(await isFree(name), false);
  child.stdin.end();
  await eventually(() => isFree(name));
}

test("work that throws keeps its lock until its child has ended", async (t) => {
  let child;
  await assert.rejects(dexlock.withLock("throws", {timeout: 3_600_000}, async () => {
    child = await startStubbornChild(t);
    throw new Error("too slow");
  }), /too slow/);
  await assertHeldUntilEnd("throws", child);
});

test("a release waits for a child that was told to stop, and close() does not", {skip: !REPORTS_CHILDREN}, async (t) => {
  const client = new dexlock.Client({configDir: process.env.DEXLOCK_CONF});
  const lock = await client.lock("stopping", {timeout: 3_600_000});
  const child = await startStubbornChild(t);
  child.kill();
  await lock.release();
  await client.close();
  await assertHeldUntilEnd("stopping", child);
});

// Each program prints how its own listeners have reacted.
for (const [what, listen, output, status] of [
  ["no listener", "", undefined, 143],
  ["signal-exit", `(await import(${SIGNAL_EXIT})).onExit((_, signal) => console.log(signal));`, "SIGTERM", 143],
  ["its own listener", `process.once("SIGTERM", () => setImmediate(() => { console.log(lock.held); process.exit(7); }));`, "true", 7],
  ["a listener that repeats the signal", `process.once("SIGTERM", () => lock.release().then(() => process.kill(process.pid)));`, undefined, 143],
]) {
  test(`SIGTERM frees the lock of a container with an init and ${what}`, {skip: !HAS_NAMESPACES}, async () => {
    const container = startNode(`
      const lock = await dexlock.lock("init", {timeout: 3_600_000, wait: 0});
      ${listen}
      process.kill(1, "SIGTERM");
    `, {}, ["unshare", "-pf", "--mount-proc", "tini", "--"]);
    assert.deepEqual(await Promise.all([container.said(), once(container, "exit")]), [output, [status, null]]);
    assert.ok(await isFree("init"));
  });
}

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

test("a callback or an option that cannot work is an error", async () => {
  for (const options of [{onWaiting: "log"}, {*onWanted() {}}, {signal: new AbortController()}, () => {}, 5000]) {
    await assert.rejects(dexlock.lock("o", options), TypeError);
  }
  await assert.rejects(dexlock.withLock("o", async function* () {}), TypeError);
  await assert.rejects(dexlock.lock("o", {of: NaN}), {code: "bad_argument", message: /'of'/});
  await assert.rejects(dexlock.observe("o", {wait: 0}).next(), {code: "bad_argument", message: /'wait'/});
  const warned = once(process, "warning");
  await dexlock.withLock("o", {wait: -1}, () => {});
  assert.match((await warned)[0].message, /'wait' is negative/);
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
