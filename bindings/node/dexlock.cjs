// Distributed locks for Node.js. dexlock.d.cts describes the interface.
"use strict";

const {agent} = require("./agent.cjs");
const {
  AlreadyDone, Busy, DexLockError, LineFull, Lost, NoMajority, OutcomeUnknown, Superseded, checked,
} = require("./errors.cjs");
const {runJob} = require("./jobs.cjs");
const {Lock} = require("./lock.cjs");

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
    result = await (options?.once == null ? work(held) : runJob(() => work(held), () => held.done()));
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
  lock, observe, readValue, withLock,
};
