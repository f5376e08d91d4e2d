// Processes rows on one host at a time, and checks before each row that the lock is still held.
//
// Install the dexlock package, then run:
//
//   DATABASE_URL=postgresql://app@db/app node worker.mjs

import * as dexlock from "dexlock";

/** Stands in for a write that takes up to a second. Real storage should reject outdated tokens. */
async function store(row, token, signal) {
  signal.throwIfAborted();
  console.log(row, "with token", token);
}

const locks = new dexlock.Client({servers: process.env.DATABASE_URL});

await locks.withLock("worker", {wait: 600_000, timeout: 30_000, stopTimeout: 5_000}, async (lock) => {
  for (const number of [1, 2, 3]) {
    lock.check(2_000);
    await store(`row ${number}`, lock.token, lock.signal);
  }
});
