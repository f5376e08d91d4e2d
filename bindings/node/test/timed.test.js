// These tests depend on a real deadline, so they run on a quiet machine and are never disturbed.

import assert from "node:assert/strict";
import {execFileSync} from "node:child_process";
import {once} from "node:events";
import {test} from "node:test";
import {setTimeout as sleep} from "node:timers/promises";

import * as dexlock from "../dexlock.js";
import {CONTAINER, HAS_NAMESPACES, TOOLS, isFree, startNode, usePlace} from "./place.js";

usePlace(["a", "b"]);

const SIGNAL_EXIT = JSON.stringify(`${TOOLS}/signal-exit/dist/mjs/index.js`);

// The proof of the break needs the reply of every server. In a group of two, the release waits for both.
test("the release of a broken lock is a loss", async () => {
  await assert.rejects(dexlock.withLock("b", {timeout: 3_600_000}, async (lock) => {
    execFileSync("dex-lock", ["break", "b", "--token", String(lock.token)], {stdio: "ignore"});
    assert.ok(await isFree("b"));
  }), {name: "Lost", message: /taken away/});
});

test("is renewed, also while the program is busy", async () => {
  await dexlock.withLock("x", {timeout: 6000}, async (lock) => {
    const end = performance.now() + 7000;
    while (performance.now() < end) {
      lock.check();
      assert.ok(lock.remaining() < 6000);
      await sleep(50);
    }
    assert.throws(() => lock.check(6000), {name: "Lost", message: /^the lease on the lock \S+ has only \d+ ms left/});
    const busyUntil = performance.now() + 7000;
    while (performance.now() < busyUntil) {
      lock.check();
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50);
    }
    assert.equal(lock.signal.aborted, false);
  });
});

test("a job that blocks the event loop for longer than its timeout is recorded", async () => {
  const options = {once: "k", timeout: 5000};
  await dexlock.withLock("j", options, () => execFileSync("sleep", ["5.5"]));
  await assert.rejects(dexlock.lock("j", options), dexlock.AlreadyDone);
});

test("the first process of a container releases its locks after its last work", {skip: !HAS_NAMESPACES}, async () => {
  const container = startNode(`
    import {spawnSync} from "node:child_process";
    await dexlock.lock("first", {timeout: 3_600_000});
    await new dexlock.Client({configDir: process.env.DEXLOCK_CONF}).lock("second", {timeout: 3_600_000});
    process.on("exit", () => console.log(spawnSync("dex-lock", ["run", "--try", "first", "true"]).status));
    setImmediate(() => process.exit(0));
  `, {}, ["unshare", "-pf", "--mount-proc"]);
  assert.deepEqual(await Promise.all([container.said(), once(container, "exit")]), ["124", [0, null]]);
  assert.ok(await isFree("first"));
  assert.ok(await isFree("second"));
});

// Each program prints how its own listeners have reacted.
for (const [name, what, listen, output, status] of [
  ["plain", "no listener", "", undefined, 143],
  ["library", "signal-exit", `(await import(${SIGNAL_EXIT})).onExit((_, signal) => console.log(signal));`, "SIGTERM", 143],
  ["own", "its own listener", `process.once("SIGTERM", () => setImmediate(() => { console.log(lock.held); process.exit(7); }));`, "true", 7],
  ["repeated", "a listener that repeats the signal", `process.once("SIGTERM", () => lock.release().then(() => process.kill(process.pid)));`, undefined, 143],
]) {
  test(`SIGTERM frees the lock of a container with an init and ${what}`, {skip: !HAS_NAMESPACES}, async () => {
    const container = startNode(`
      const lock = await dexlock.lock("${name}", {timeout: 3_600_000});
      ${listen}
      process.kill(1, "SIGTERM");
    `, {}, CONTAINER);
    assert.deepEqual(await Promise.all([container.said(), once(container, "exit")]), [output, [status, null]]);
    assert.ok(await isFree(name));
  });
}

test("SIGTERM takes a container out of the queue", {skip: !HAS_NAMESPACES}, async () => {
  await dexlock.withLock("queue", async () => {
    const container = startNode(`
      await dexlock.lock("queue", {timeout: 3_600_000, onWaiting: () => {
        console.log(process.listenerCount("SIGTERM"));
        process.kill(1);
      }});
    `, {}, CONTAINER);
    assert.deepEqual(await Promise.all([container.said(), once(container, "exit")]), ["1", [143, null]]);
    assert.equal((await dexlock.inspect("queue")).waiterCount, 0);
  });
});
