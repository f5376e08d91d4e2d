/** What happens to locks when processes end, are killed, or have no dex-lock. */

import assert from "node:assert/strict";
import {once} from "node:events";
import {existsSync, mkdirSync, writeFileSync} from "node:fs";
import {join} from "node:path";
import {test} from "node:test";

import {eventually, isFree, startNode, usePlace} from "./place.js";

usePlace();

const AGENT = JSON.stringify(new URL("../agent.cjs", import.meta.url).href);
const PRINT_AGENT = `console.log((await import(${AGENT})).agent().process.pid);`;

test("a program ends when it holds no lock, and its agent with it", async () => {
  const program = startNode(`await (await dexlock.lock("x")).release(); ${PRINT_AGENT}`);
  const agent = await program.said();
  assert.deepEqual(await once(program, "exit"), [0, null]);
  await eventually(() => !existsSync(`/proc/${agent}`));
});

test("a program goes on while it holds a lock", async () => {
  const program = startNode(`
    const lock = await dexlock.lock("x", {timeout: 5000});
    ${PRINT_AGENT}
    lock.signal.addEventListener("abort", () => console.log(lock.signal.reason.message));
  `);
  process.kill(Number(await program.said()), "SIGKILL");
  assert.match(await program.said(), /^the lock x is lost: dex-lock agent has exited/);
  assert.deepEqual(await once(program, "exit"), [0, null]);
  await eventually(() => isFree("x"));
});

test("the end of a program frees its locks", async () => {
  for (const end of ["process.exit()", "process.kill(process.pid, 'SIGKILL')"]) {
    const program = startNode(`
      await dexlock.lock("x", {timeout: 3_600_000});
      console.log("held");
      ${end};
    `);
    assert.equal(await program.said(), "held");
    await eventually(() => isFree("x"));
  }
});

test("Ctrl-C leaves the lock until the program has ended its work", async () => {
  const program = startNode(`
    import {spawnSync} from "node:child_process";
    await dexlock.withLock("x", {}, async (lock) => {
      const interrupted = new Promise((resolve) => process.once("SIGINT", resolve));
      console.log("held");
      await interrupted;
      console.log(spawnSync("dex-lock", ["run", "--try", "x", "true"]).status);
      lock.check();
    });
    console.log("done");
  `);
  assert.equal(await program.said(), "held");
  process.kill(-program.pid, "SIGINT");
  assert.equal(await program.said(), "124");
  assert.equal(await program.said(), "done");
  assert.ok(await isFree("x"));
});

test("without dex-lock it says what to do", async () => {
  const program = startNode(`
    for (const name of ["x", "y"]) {
      await dexlock.lock(name).catch((error) => console.log(error.message));
    }
  `, {PATH: "/nowhere"});
  for (const _ of ["x", "y"]) {
    assert.match(await program.said(), /^cannot run dex-lock: ENOENT; .*npm install FILE.*quickstart.*DEXLOCK_PROGRAM/);
  }
});

test("a dex-lock that speaks another protocol is refused", async () => {
  const folder = join(process.env.HOME, "other");
  mkdirSync(folder);
  writeFileSync(join(folder, "dex-lock"), `#!/bin/sh
    echo '{"event":"hello","protocol":2}'
    while read -r line; do :; done
  `, {mode: 0o755});
  const program = startNode(`
    await dexlock.lock("x").catch((error) => console.log(error.message));
  `, {PATH: folder});
  assert.match(await program.said(), /uses protocol 2, not 1/);
});
