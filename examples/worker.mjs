// A worker that runs on several hosts, of which one leads at a time. The leader writes a report every second, and the
// database rejects the writes of a former leader.
//
// Install the packages dexlock and pg, and create these tables:
//
//   create table fence (lock text primary key, token bigint not null);
//   create table reports (body text not null);
//
// Then run this on each host:
//
//   DATABASE_URL=postgresql://app@db/app node worker.mjs

import {hostname} from "node:os";
import {setTimeout as sleep} from "node:timers/promises";
import {Client, DexLockError, Lost, NoMajority, OutcomeUnknown} from "dexlock";
import pg from "pg";

const pool = new pg.Pool({connectionString: process.env.DATABASE_URL, connectionTimeoutMillis: 2_000, query_timeout: 2_000});
pool.on("error", (error) => console.error(error.message));

async function addReport(pool, lock, body) {
  const {rowCount} = await pool.query(`
    with newest as (
      insert into fence values ($1, $2)
      on conflict (lock) do update set token = excluded.token where fence.token <= excluded.token
      returning token)
    insert into reports (body) select $3 from newest`, [lock.name, lock.token, body]);
  if (rowCount === 0) throw new Lost(`the database has seen a newer holder of ${lock.name}`);
}

async function lead(lock, signal) {
  for (;;) {
    await addReport(pool, lock, `written with token ${lock.token}`);
    await sleep(1_000, undefined, {signal});
  }
}

const locks = new Client({servers: process.env.DATABASE_URL});
const shutdown = new AbortController();
process.once("SIGTERM", () => shutdown.abort());

while (!shutdown.signal.aborted) {
  try {
    await locks.withLock("leader", {stopTimeout: 5_000, signal: shutdown.signal}, async (lock) => {
      await lock.storeValue(hostname());
      await lead(lock, AbortSignal.any([lock.signal, shutdown.signal]));
    });
  } catch (error) {
    if (shutdown.signal.aborted) break;
    const isTemporary = [Lost, NoMajority, OutcomeUnknown].some((kind) => error instanceof kind);
    if (error instanceof DexLockError && !isTemporary) throw error; // Waiting cannot cure this.
    console.error(`campaigning again: ${error.message}`);
    await sleep(1_000);
  }
}
await pool.end();
