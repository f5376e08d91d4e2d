// Crashes, outages, broken locks, blocked event loops and exhausted resources.

import assert from "node:assert/strict";
import {execFileSync, spawnSync} from "node:child_process";
import {once} from "node:events";
import {readFileSync} from "node:fs";
import {test} from "node:test";

import * as dexlock from "../dexlock.js";
import {
  CONTAINER, HAS_NAMESPACES, REPORTS_CHILDREN, eventually, isFree, signalAgent, signalServers, start, startNode, usePlace,
} from "./place.js";

usePlace();

const PACKAGE = JSON.stringify(new URL("../dexlock.js", import.meta.url).href);
const AGENT = JSON.stringify(new URL("../agent.cjs", import.meta.url).href);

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

test("a hidden /proc/uptime is named, with the setting that hides it", {skip: !HAS_NAMESPACES}, () => {
  const hidden = ["unshare", "-pfm", "sh", "-c", 'mount -t proc -o subset=pid proc /proc && exec "$@"', "sh"];
  assert.match(outputOf(hidden, `
    await dexlock.lock("x").catch((error) => console.log(error.code, error.message));
  `), /^bad_config .*\/proc\/uptime.*ProcSubset=all/);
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

test("a job that is done keeps its lock until a child that was told to stop has ended", {skip: !REPORTS_CHILDREN}, async (t) => {
  let child;
  await dexlock.withLock("finished", {once: "k", timeout: 3_600_000}, async () => {
    child = await startStubbornChild(t);
    child.kill();
  });
  await assertHeldUntilEnd("finished", child);
  await assert.rejects(dexlock.lock("finished", {once: "k"}), dexlock.AlreadyDone);
});

test("a job warns if its postponed release fails", {skip: !REPORTS_CHILDREN}, async (t) => {
  await dexlock.withLock("unrecorded", {once: "k"}, async () => (await startStubbornChild(t)).kill());
  const warned = once(process, "warning");
  signalAgent("SIGKILL");
  assert.match((await warned)[0].message, /success may not have been recorded: .*agent has exited/);
});

// An abandoned lease outlasts the test, so the agent's answer shows what has become of the lock.
test("work that throws lets its lease expire if its only children are services", {skip: !REPORTS_CHILDREN}, () => {
  const ipc = 'start({stdio: ["pipe", "ignore", "ignore", "ipc"]})';
  const cases = [
    [ipc, "abandoned"],
    ["start().unref()", "abandoned"],
    ["start({detached: true}).unref()", "released"],
    [`${ipc}; start()`, "waiting"],
    [`${ipc}.kill("SIGCONT")`, "waiting"],
  ];
  assert.deepEqual(outputOf([], `
    import {spawn} from "node:child_process";
    import {once} from "node:events";
    const agent = (await import(${AGENT})).agent();
    const call = agent.call.bind(agent);
    let answer;
    agent.call = async (...given) => answer = await call(...given);
    const children = [];
    const start = (options) => children[children.push(spawn("cat", options)) - 1];
    for (const [index, work] of [${cases.map(([work]) => `() => { ${work}; }`)}].entries()) {
      await dexlock.withLock("service" + index, {timeout: 3_600_000}, () => { work(); throw new Error(); }).catch(() => {});
      console.log(answer.event);
      await Promise.all(children.splice(0).map((child) => (child.ref(), child.stdin.end(), once(child, "exit"))));
    }
  `).split("\n"), cases.map(([, answer]) => answer));
});

test("a worker thread has stopped before the next holder starts", {skip: !HAS_NAMESPACES}, () => {
  // The thread is older than the package. The stopped agent would prolong the program's last wait to its limit.
  for (const [end, status] of [["process.exit(3)", 3], ['process.kill(1, "SIGTERM")', 143]]) {
    const [command, ...words] = [...CONTAINER, process.execPath, "--input-type=module", "-e", `
      import {once} from "node:events";
      import {Worker} from "node:worker_threads";
      const worker = new Worker(\`
        const {parentPort} = require("node:worker_threads");
        parentPort.once("message", async () => {
          await (await import(${PACKAGE})).lock("thread${status}", {onWaiting: () => parentPort.postMessage(0)});
          require("node:fs").writeSync(1, "still running");
        });\`, {eval: true, execArgv: []});
      await once(worker, "online");
      const dexlock = await import(${PACKAGE});
      await new dexlock.Client({configDir: process.env.DEXLOCK_CONF}).lock("thread${status}", {timeout: 3_600_000, recordOutcome: true});
      await dexlock.lock("stopped${status}");
      worker.postMessage(0);
      await once(worker, "message");
      (await import(${AGENT})).agent().process.kill("SIGSTOP");
      ${end};
    `];
    const result = spawnSync(command, words, {encoding: "utf8", stdio: ["ignore", "pipe", "inherit"], timeout: 120_000});
    assert.deepEqual([result.stdout, result.status], ["", status]);
  }
});

for (const [what, work] of [
  ["synchronous code does not delay SIGTERM in a container without locks", `
    while (process.listenerCount("SIGTERM") > 0) await sleep(20);
    process.kill(process.pid);
    block(120_000);
    console.log("delayed");`],
  ["a SIGTERM that arrives just before its listener is removed ends the program", `
    await sleep(300);
    await new Promise(setImmediate);
    process.kill(process.pid);
    block(600);
    await sleep(120_000);`],
]) {
  test(what, {skip: !HAS_NAMESPACES}, async () => {
    const container = startNode(`
      import {setTimeout as sleep} from "node:timers/promises";
      const block = (time) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, time);
      setTimeout(() => process.exit(1), 120_000).unref();
      await dexlock.withLock("idle", () => {});
      ${work}
    `, {}, CONTAINER);
    assert.deepEqual(await Promise.all([container.said(), once(container, "exit")]), [undefined, [143, null]]);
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
