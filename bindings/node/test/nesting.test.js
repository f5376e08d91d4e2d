/** A shared lock inside a shared lock, while a writer waits for the outer one. */

import assert from "node:assert/strict";
import {test} from "node:test";

import * as dexlock from "../dexlock.js";
import {eventually, hasEnded, start, usePlace} from "./place.js";

usePlace();

const read = (name, wait = 60_000) => dexlock.withLock(name, {shared: true, wait}, () => {});

async function startWriter(name) {
  const writer = start("dex-lock", ["run", "--timeout", "200", name, "true"], {stdio: "ignore"});
  await eventually(async () => (await dexlock.inspect(name)).waiters.length > 0);
  return writer;
}

test("a request inside withLock passes the writer, and one beside it does not", async () => {
  let writer, onNested, finish;
  const nested = new Promise((resolve) => {
    onNested = resolve;
  });
  const outer = dexlock.withLock("block", {shared: true}, async () => {
    writer = await startWriter("block");
    await Promise.all([read("block"), read("block", 0)]);
    await (await dexlock.lock("block", {shared: true, wait: 60_000})).release();
    await new Promise((resolve) => {
      finish = resolve;
      onNested();
    });
  });
  await Promise.race([nested, outer]);
  await assert.rejects(read("block", 1000), dexlock.Busy);
  finish();
  await outer;
  await eventually(() => hasEnded(writer));
});

test("a request after lock() passes the writer, but overlapping holds cannot pass it forever", async () => {
  const first = await dexlock.lock("manual", {shared: true});
  const writer = await startWriter("manual");
  const second = await dexlock.lock("manual", {shared: true, wait: 60_000});
  await read("manual");
  await first.release();
  await assert.rejects(read("manual", 1000), dexlock.Busy);
  await second.release();
  await eventually(() => hasEnded(writer));
});
