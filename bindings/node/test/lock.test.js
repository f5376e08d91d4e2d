/** Locks among the promises of one program, and against others. */

import assert from "node:assert/strict";
import {once} from "node:events";
import {test} from "node:test";
import {setTimeout as sleep} from "node:timers/promises";

import * as dexlock from "../dexlock.js";
import {eventually, isFree, signalAgent, signalServers, usePlace} from "./place.js";

usePlace();

const AsyncFunction = (async () => {}).constructor;

const lossOf = async ({signal}) => signal.aborted || once(signal, "abort");

function knowsAwaitUsing() {
  try {
    return Boolean(new AsyncFunction("await using nothing = null;"));
  } catch {
    return false;
  }
}

test("is held until its release, and has a higher token each time", async () => {
  const lock = await dexlock.lock("x");
  assert.ok(lock.held);
  assert.ok(lock.remaining() > 0 && lock.remaining() < 30_000);
  assert.deepEqual(lock.tokens, {x: lock.token});
  assert.equal(await isFree("x"), false);
  await lock.release();
  assert.equal(lock.held, false);
  assert.equal(lock.remaining(), 0);
  assert.equal(lock.signal.aborted, false);
  assert.throws(() => lock.check(), {name: "Lost", message: /x was released/});
  assert.ok(await isFree("x"));
  await lock.release(); // once more does nothing
  const next = await dexlock.lock("x");
  assert.ok(next.token > lock.token);
  await next.release();
});

test("is held in the block of `await using`", {skip: !knowsAwaitUsing()}, async () => {
  const work = new AsyncFunction("dexlock", "inside", "await using lock = await dexlock.lock('x'); await inside(lock);");
  await work(dexlock, async (lock) => {
    lock.check();
    assert.equal(await isFree("x"), false);
  });
  assert.ok(await isFree("x"));
  await assert.rejects(work(dexlock, () => Promise.reject(new RangeError("first"))), RangeError);
  assert.ok(await isFree("x"));
  const loses = new AsyncFunction("dexlock", "name", "inside",
    "await using lock = await dexlock.lock(name, {timeout: 3_600_000}); await inside(lock);");
  await assert.rejects(loses(dexlock, "unseen", async (lock) => { // a loss is told once, whether or not the block saw it
    signalAgent("SIGKILL");
    await lossOf(lock);
  }), dexlock.Lost);
  await assert.rejects(loses(dexlock, "seen", async (lock) => {
    signalAgent("SIGKILL");
    await lossOf(lock);
    lock.check();
  }), dexlock.Lost);
});

test("withLock gives the result or the error of the work, and frees the lock", async () => {
  assert.equal(await dexlock.withLock("x", {wait: 0}, async (lock) => lock.name), "x");
  await assert.rejects(dexlock.withLock("x", {wait: 0}, () => {
    throw new RangeError("first");
  }), RangeError);
  assert.ok(await isFree("x"));
});

test("who does not wait, or not for long, is told that it is busy", async () => {
  const lock = await dexlock.lock("x");
  for (const wait of [0, 1000, -5]) {
    await assert.rejects(dexlock.lock("x", {wait}), (error) =>
      error instanceof dexlock.Busy && error instanceof dexlock.DexLockError && error.code === "held_by_other");
  }
  await lock.release();
});

test("who waits is told why, and gets the lock when it is free", async () => {
  const reasons = [];
  const first = await dexlock.lock("x");
  const second = dexlock.lock("x", {wait: Infinity, onWaiting: (why) => reasons.push(why)});
  await eventually(() => reasons.length > 0);
  assert.match(reasons[0], /lock\.test\.js/);
  await first.release();
  await (await second).release();
});

test("a signal ends the wait, and leaves nothing behind", async () => {
  const first = await dexlock.lock("x");
  const enough = new AbortController();
  const reason = new Error("enough");
  const second = dexlock.lock("x", {signal: enough.signal, onWaiting: () => enough.abort(reason)});
  await assert.rejects(second, reason);
  await assert.rejects(dexlock.lock("x", {signal: enough.signal}), reason);
  await first.release();
  await eventually(() => isFree("x"));
});

test("one at a time has it", async () => {
  let inside = 0;
  await Promise.all(Array.from({length: 10}, () => dexlock.withLock("x", {}, async () => {
    assert.equal(++inside, 1);
    await sleep(1);
    inside--;
  })));
  assert.ok(await isFree("x"));
});

test("synchronous work notices a loss", async () => {
  await assert.rejects(dexlock.withLock("sync", {timeout: 3_600_000}, (lock) => {
    signalAgent("SIGKILL");
    for (const end = performance.now() + 120_000; lock.held;) {
      assert.ok(performance.now() < end);
    }
    assert.ok(lock.signal.aborted);
  }), dexlock.Lost);
});

test("a loss is told in every way", async () => {
  const lock = await dexlock.lock("x", {timeout: 1000});
  signalServers("SIGSTOP");
  await lossOf(lock);
  signalServers("SIGCONT");
  assert.ok(lock.signal.reason instanceof dexlock.Lost);
  assert.equal(lock.remaining(), 0);
  assert.throws(() => lock.check(), dexlock.Lost);
  await assert.rejects(lock.release(), {name: "Lost", code: "lease_lost"});
  await assert.rejects(dexlock.withLock("x", {timeout: 1000}, async (again) => {
    signalServers("SIGSTOP");
    await lossOf(again);
    signalServers("SIGCONT");
  }), dexlock.Lost);
});

test("a loss names the servers that did not answer", async () => {
  const lock = await dexlock.lock("cause", {timeout: 4000});
  signalServers("SIGSTOP");
  await lossOf(lock);
  signalServers("SIGCONT");
  await assert.rejects(lock.release(), /a\.sock: (no answer yet|not responding|received no response)/);
});

test("work that the lock's signal has aborted fails with the loss", () =>
  assert.rejects(dexlock.withLock("aborted", async ({signal}) => {
    signalAgent("SIGKILL");
    await sleep(600_000, undefined, {signal});
  }), dexlock.Lost));

test("a killed agent is a loss at once, and the next lock has another", async () => {
  const lock = await dexlock.lock("k", {timeout: 3_600_000});
  const waiting = dexlock.lock("k");
  signalAgent("SIGKILL");
  await Promise.all([lossOf(lock), assert.rejects(waiting, /agent has exited/)]);
  await assert.rejects(lock.release(), dexlock.Lost);
  await dexlock.withLock("y", {}, (next) => next.check());
});

test("a stopped agent is a loss when the lease is over", async () => {
  const lock = await dexlock.lock("z", {timeout: 2000});
  signalAgent("SIGSTOP");
  await lossOf(lock);
  assert.equal(lock.remaining(), 0);
  signalAgent("SIGCONT");
  await assert.rejects(lock.release(), dexlock.Lost);
});

test("several locks, shared ones and permits", async () => {
  const both = await dexlock.lock("a", {also: ["b"]});
  const one = await dexlock.lock("a", {any: ["b", "c"]});
  assert.deepEqual(Object.keys(both.tokens).sort(), ["a", "b"]);
  assert.deepEqual(Object.keys(one.tokens), ["c"]);
  const readers = [await dexlock.lock("s", {shared: true}), await dexlock.lock("s", {shared: true})];
  assert.equal(await isFree("s"), false);
  const permits = [await dexlock.lock("p", {of: 3, permits: 2}), await dexlock.lock("p", {of: 3})];
  await assert.rejects(dexlock.lock("p", {of: 3, wait: 0}), dexlock.Busy);
  await Promise.all([both, one, ...readers, ...permits].map((lock) => lock.release()));
});

test("who did not release the lock is known until it is fenced", async () => {
  const lost = await dexlock.lock("f", {timeout: 1000});
  signalAgent("SIGKILL");
  await lossOf(lost);
  await dexlock.withLock("f", {fences: true}, async (lock) => {
    assert.equal(lock.previous.token, lost.token);
    await lock.fenced();
  });
  await dexlock.withLock("f", {fences: true}, (lock) => assert.equal(lock.previous, null));
});

test("a value stays, and observers see who leads", async () => {
  const enough = new AbortController();
  const leaders = dexlock.observe("leader", {signal: enough.signal});
  assert.equal((await leaders.next()).value, null);
  const value = "host1:80 \u2028 ü";
  const {token} = await dexlock.withLock("leader", {}, async (lock) => {
    await lock.storeValue(value);
    assert.deepEqual((await leaders.next()).value, {value, token: lock.token});
    assert.deepEqual(await dexlock.readValue("leader"), {value, token: lock.token, byHolder: true});
    return lock;
  });
  assert.equal((await leaders.next()).value, null);
  assert.deepEqual(await dexlock.readValue("leader"), {value, token, byHolder: false});
  assert.equal(await dexlock.readValue("none"), null);
  const next = leaders.next();
  enough.abort();
  await assert.rejects(next, {name: "AbortError"});
  for await (const leader of dexlock.observe("leader")) {
    assert.equal(leader, null);
    break;
  }
});

test("what is wrong is an error with its code", async () => {
  const wrong = [["a b"], ["\udc80"], [undefined], ["x".repeat(100_000)], ["x", {timeout: 0}], ["x", {timeout: NaN}],
    ["x", {timeout: Infinity}], ["x", {wait: "5"}], ["x", {of: 0}], ["x", {timeout_ms: 5}], ["x", {also: "y"}]];
  for (const [name, options] of wrong) {
    await assert.rejects(dexlock.lock(name, options), {name: "DexLockError", code: "bad_argument"});
  }
  await dexlock.withLock("x", {}, (lock) =>
    assert.rejects(lock.storeValue("x".repeat(100_000)), {code: "bad_argument"}));
  signalServers("SIGKILL");
  await assert.rejects(dexlock.lock("x", {wait: 0}), {code: "no_quorum"});
});
