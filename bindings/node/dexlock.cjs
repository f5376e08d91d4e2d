// Distributed locks for Node.js. dexlock.d.cts describes the interface.
"use strict";

const {agent} = require("./agent.cjs");
const {
  AlreadyDone, Busy, DexLockError, LineFull, Lost, NoMajority, OutcomeUnknown, Superseded, checked,
} = require("./errors.cjs");
const {runJob} = require("./jobs.cjs");
const {Lock} = require("./lock.cjs");
const {listReservations, reserve, unreserve, unreserveAll} = require("./reservations.cjs");

/** @typedef {import("./dexlock.d.cts").LockOptions} LockOptions */

/**
 * @param {string} name
 * @param {LockOptions} [options]
 */
function lock(name, options) {
  return Lock.acquire(name, options);
}

/**
 * @template Result
 * @param {string} name
 * @param {LockOptions | ((lock: Lock) => Result | PromiseLike<Result>) | undefined} options
 * @param {(lock: Lock) => Result | PromiseLike<Result>} [work]
 * @returns {Promise<Result | undefined>}
 */
async function withLock(name, options, work) {
  if (typeof options === "function" && work === undefined) {
    return withLock(name, {}, options);
  }
  if (typeof options === "function" || typeof work !== "function") {
    throw new TypeError("the last argument of withLock(name, [options,] work) must be a function");
  }
  /** @type {Lock} */
  let held;
  try {
    held = await lock(name, options);
  } catch (error) {
    if (error instanceof AlreadyDone) {
      return undefined;
    }
    throw error;
  }
  let result;
  try {
    const isJob = options?.once != null || options?.recordOutcome;
    result = await (isJob ? runJob(() => work(held), () => held.done()) : work(held));
    held.done();
  } catch (error) {
    await held.release().catch(() => {}); // the first error says more
    throw error;
  }
  await held.release();
  return result;
}

/** @param {string} name */
async function readValue(name) {
  const {value, token, by_holder: byHolder} = await agent().call({do: "read_value", name});
  return value === null ? null : {value, token, byHolder};
}

/** @param {string} name */
async function lastJob(name) {
  const {job} = await agent().call({do: "last_job", name});
  return job === null ? null : {
    token: job.token,
    exitStatus: job.exit_status,
    succeeded: job.succeeded,
    host: job.host,
    started: new Date(job.started_ms),
    duration: job.duration_ms,
    lastSuccess: job.last_success_ms === null ? null : new Date(job.last_success_ms),
  };
}

/**
 * @param {string} name
 * @param {{signal?: AbortSignal}} [options]
 */
async function* observe(name, {signal} = {}) {
  signal?.throwIfAborted();
  const asked = agent();
  /** @type {import("./agent.cjs").AgentEvent[]} */
  const events = [];
  /** @type {(value?: unknown) => void} */
  let wake = () => {};
  const id = asked.ask({do: "observe", name}, (event) => {
    events.push(event);
    wake();
  });
  const giveUp = () => wake();
  signal?.addEventListener("abort", giveUp);
  try {
    while (true) {
      signal?.throwIfAborted();
      const event = events.shift();
      if (event === undefined) {
        await new Promise((resolve) => {
          wake = resolve;
        });
      } else {
        const {value, token} = checked(event);
        yield value === null ? null : {value, token};
      }
    }
  } finally {
    signal?.removeEventListener("abort", giveUp);
    asked.cancel(id);
  }
}

module.exports = {
  AlreadyDone, Busy, DexLockError, LineFull, Lost, NoMajority, OutcomeUnknown, Superseded,
  lastJob, listReservations, lock, observe, readValue, reserve, unreserve, unreserveAll, withLock,
};
