// Reservations, the `latest` option, and stored outcomes.

import assert from "node:assert/strict";
import {once} from "node:events";
import {test} from "node:test";

import * as dexlock from "../dexlock.js";
import {eventually, isFree, signalAgent, signalServers, startNode, usePlace} from "./place.js";

usePlace();

const keysOf = (reservations) => reservations.map(({key}) => key);
const statusOf = async (program) => (await once(program, "exit"))[0];

test("a reservation outlives its program and admits only its key", async () => {
  const pipeline = {DEXLOCK_AS: "p1"};
  assert.equal(await statusOf(startNode(`await dexlock.reserve("x", {duration: 3600_000, note: "v4.2"});`, pipeline)), 0);
  const [found] = await dexlock.listReservations("x");
  assert.deepEqual([found.name, found.key, found.note, found.until - found.since], ["x", "p1", "v4.2", 3600_000]);
  await assert.rejects(dexlock.lock("x", {wait: 0}), {name: "Busy", message: /v4.2/});
  await assert.rejects(dexlock.reserve("x", {key: "p2", wait: 0}), dexlock.Busy);
  await dexlock.withLock("x", {reservationKey: "p1"}, async () => {
    assert.equal((await dexlock.reserve("x", {key: "p1"})).until, null);
  });
  assert.equal(await dexlock.unreserve("x", "p2"), false);
  const last = startNode(`await dexlock.withLock("x", () => {}); console.log(await dexlock.unreserve("x"));`, pipeline);
  assert.equal(await last.said(), "true");
  assert.ok(await isFree("x"));
});

test("permits and alternatives can be reserved", async () => {
  const {permits, of} = await dexlock.reserve("slots", {key: "a", permits: 2, of: 3});
  assert.deepEqual([permits, of], [2, 3]);
  await dexlock.reserve("slots", {key: "b", of: 3});
  assert.equal((await dexlock.reserve("slots", {key: "c", of: 3, any: ["spare"]})).name, "spare");
  assert.ok((await dexlock.reserve("readers", {key: "c", shared: true})).shared);
  assert.deepEqual(keysOf(await dexlock.unreserveAll("slots")), ["a", "b"]);
  assert.deepEqual(await dexlock.listReservations("slots"), []);
});

test("an error names the wrong option", async () => {
  for (const [options, message] of [[{}, /DEXLOCK_AS/], [{key: ""}, /empty/], [{key: 7}, /key/], ["p1", /object/],
    [{key: "k", durration: 5}, /durration/], [{key: "k", duration: NaN}, /duration/], [{key: "k", of: NaN}, /'of'/]]) {
    await assert.rejects(dexlock.reserve("wrong", options), {message});
  }
  await assert.rejects(dexlock.unreserve("wrong"), {message: /DEXLOCK_AS/});
  await assert.rejects(dexlock.lock("wrong", {reservationKey: ""}), {message: /empty/});
  assert.ok(await isFree("wrong"));
});

test("a signal cancels the wait", async () => {
  await dexlock.reserve("c", {key: "p1"});
  const stop = new AbortController();
  await assert.rejects(dexlock.reserve("c", {key: "p2", signal: stop.signal, onWaiting: () => stop.abort()}),
    {name: "AbortError"});
  await dexlock.unreserve("c", "p1");
  await dexlock.reserve("c", {key: "p3"});
  assert.deepEqual(keysOf(await dexlock.listReservations("c")), ["p3"]);
});

test("only the latest waiter follows the holder", async () => {
  const holder = await dexlock.lock("l", {replaceable: true});
  let waits = false;
  const older = dexlock.lock("l", {latest: true, order: 1, onWaiting: () => (waits = true)});
  await eventually(() => waits);
  const newer = dexlock.withLock("l", {latest: true, order: 2}, () => "deployed");
  await assert.rejects(older, dexlock.Superseded);
  assert.equal(holder.wanted, null);
  await holder.release();
  assert.equal(await newer, "deployed");
});

test("a release stores the outcome on request", async () => {
  await dexlock.withLock("o", () => {});
  assert.equal(await dexlock.lastJob("o"), null);
  const token = await dexlock.withLock("o", {recordOutcome: true}, (lock) => lock.token);
  const good = await dexlock.lastJob("o");
  assert.deepEqual([good.token, good.exitStatus, good.succeeded], [token, 0, true]);
  assert.equal(good.lastSuccess - good.started, good.duration);
  await assert.rejects(dexlock.withLock("o", {recordOutcome: true}, () => Promise.reject(new RangeError())), RangeError);
  const bad = await dexlock.lastJob("o");
  assert.deepEqual([bad.exitStatus, bad.succeeded, bad.lastSuccess], [1, false, good.lastSuccess]);
});

test("process.exit() supplies the stored status, which is a success only after done()", async () => {
  for (const [work, status] of [["process.exit(7)", 7], ["process.exit(0)", 1], ["lock.done(); process.exit(0)", 0]]) {
    await statusOf(startNode(`await dexlock.withLock("e", {recordOutcome: true}, (lock) => { ${work}; });`));
    await eventually(async () => (await dexlock.lastJob("e"))?.exitStatus === status);
    assert.equal((await dexlock.lastJob("e")).succeeded, status === 0);
  }
});

test("the outcome is unknown if the agent dies", async () => {
  await dexlock.reserve("k", {key: "p1"});
  await assert.rejects(dexlock.reserve("k", {key: "p2", onWaiting: () => signalAgent("SIGKILL")}),
    dexlock.OutcomeUnknown);
  assert.deepEqual(keysOf(await dexlock.listReservations("k")), ["p1"]);
});

test("an outage does not look like a busy lock", async () => {
  signalServers("SIGKILL");
  await assert.rejects(dexlock.reserve("k", {key: "p2", wait: 0}), (error) =>
    error instanceof dexlock.NoMajority && error.name === "NoMajority");
});
