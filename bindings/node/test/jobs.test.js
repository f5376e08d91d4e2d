/** Jobs that are done once, lines that do not grow, and holders that hear who wants the lock. */

import assert from "node:assert/strict";
import {execFile} from "node:child_process";
import {once} from "node:events";
import {writeFileSync} from "node:fs";
import {join} from "node:path";
import {test} from "node:test";

import * as dexlock from "../dexlock.js";
import {eventually, isFree, signalServers, startNode, usePlace} from "./place.js";

usePlace();

/** Somebody asks for the lock, and is shown this. */
function ask(name, message) {
  return new Promise((resolve) => {
    execFile("dex-lock", ["ask", name, "--message", message, "--wait", "60"], (error, out, text) => resolve(text));
  });
}

test("a job is done once its work has succeeded", async () => {
  const options = {once: "v42"};
  await assert.rejects(dexlock.withLock("x", options, () => {
    throw new RangeError("failed");
  }), RangeError);
  const results = await Promise.all([1, 2, 3].map(() => dexlock.withLock("x", options, async () => "migrated")));
  assert.deepEqual(results.sort(), ["migrated", undefined, undefined]);
  await assert.rejects(dexlock.lock("x", options), {name: "AlreadyDone", code: "done_already", message: /v42/});
  assert.ok(await isFree("x"));
});

test("a job is done if its holder says so before the release", async () => {
  await (await dexlock.lock("d", {once: "v42"})).release();
  const lock = await dexlock.lock("d", {once: "v42"});
  lock.done();
  await lock.release();
  await assert.rejects(dexlock.lock("d", {once: "v42"}), dexlock.AlreadyDone);
  await assert.rejects(dexlock.lock("d", {once: new Date()}), TypeError);
});

test("a job whose lock was lost is done by the next", async () => {
  await assert.rejects(dexlock.withLock("l", {once: "v42", timeout: 1000}, async (lock) => {
    signalServers("SIGSTOP");
    await eventually(() => lock.signal.aborted);
    signalServers("SIGCONT");
  }), dexlock.Lost);
  assert.equal(await dexlock.withLock("l", {once: "v42"}, () => "done"), "done");
});

test("it is told if others may not know that the job is done", async () => {
  await assert.rejects(dexlock.withLock("u", {once: "v42", timeout: 10_000}, () => signalServers("SIGSTOP")),
    {code: "no_quorum"});
  signalServers("SIGCONT");
});

test("a lower order is superseded", async () => {
  await dexlock.withLock("ordered", {replace: true, order: 42}, () => {});
  await assert.rejects(dexlock.lock("ordered", {replace: true, order: 41}), {name: "Superseded", code: "superseded"});
});

test("a full queue is a kind of Busy", async () => {
  const first = await dexlock.lock("w");
  await assert.rejects(dexlock.lock("w", {waitingMax: 0}), (error) =>
    error instanceof dexlock.LineFull && error instanceof dexlock.Busy);
  await first.release();
});

test("a replaceable holder sees its replacement", async () => {
  const lock = await dexlock.lock("r", {replaceable: true});
  assert.equal(lock.wanted, null);
  const newest = dexlock.lock("r", {replace: true});
  await eventually(() => lock.wanted?.replace);
  lock.check();
  await lock.release();
  await (await newest).release();
});

test("a holder hears who wants the lock, and answers", async () => {
  const heard = [];
  const lock = await dexlock.lock("a", {
    onWanted: async (wanted) => {
      heard.push(wanted);
      await lock.answer("at noon");
    },
  });
  assert.match(await ask("a", "demo at 3 pm"), /at noon/);
  assert.deepEqual(heard.map(({message, replace}) => [message, replace]), [["demo at 3 pm", false]]);
  assert.equal(lock.wanted, heard[0]);
  await lock.release();
  await assert.rejects(lock.answer("too late"), dexlock.DexLockError);
});

test("who is asked as soon as it has the lock can answer, and an answer that comes too late does no harm", async () => {
  writeFileSync(join(process.env.HOME, "dex-lock"), `#!/bin/sh
    echo '{"event":"hello","protocol":1,"version":"0.9.0"}'
    read -r line
    echo '{"event":"held","id":1,"token":1,"tokens":{"x":1},"deadline_ms":9007199254740991,"previous":null}'
    echo '{"event":"wanted","id":1,"who":"ann","message":"","replace":false}'
    echo '{"event":"of a later version","id":1}'
    read -r line
    echo '{"event":"remaining","id":2,"remaining_ms":3600000,"deadline_ms":9007199254740991}'
    read -r line
    echo '{"event":"refused","id":3,"error":"lease_lost","text":"too late"}'
    read -r line
    echo '{"event":"released","id":4}'
  `, {mode: 0o755});
  const program = startNode(`
    const lock = await dexlock.lock("x", {onWanted: ({who}) => {
      console.log(who, lock.held);
      return lock.answer("soon").finally(() => lock.release());
    }});
  `, {PATH: `${process.env.HOME}:${process.env.PATH}`});
  assert.equal(await program.said(), "ann true");
  assert.deepEqual(await once(program, "exit"), [0, null]);
});
