// Shows who holds a lock and who waits for it, without acquiring it.
"use strict";

const {query} = require("./queries.cjs");
const {reservationOf} = require("./reservations.cjs");

/** @typedef {Record<string, any>} Fields */

/** @param {Fields} fields */
function waiterOf({who, mode, permits = null, of = null}) {
  return {who, shared: mode === "shared", permits, of};
}

/** @param {Fields} fields */
function holderOf(fields) {
  return {
    token: fields.token,
    ...waiterOf(fields),
    timeout: fields.timeout_ms,
    since: fields.since_ms === null ? null : new Date(fields.since_ms),
    silentFor: fields.silent_ms,
    standIn: fields.stand_in,
  };
}

/**
 * @param {import("./agent.cjs").UseAgent} useAgent
 * @param {string} name
 * @returns {Promise<import("./dexlock.d.cts").LockInfo>}
 */
async function inspect(useAgent, name) {
  const lock = await query(useAgent, {do: "inspect", name});
  return {
    holders: lock.holders.map(holderOf),
    waiters: lock.waiters.map(waiterOf),
    waiterCount: lock.waiter_count,
    reservations: lock.reservations.map((/** @type {Fields} */ fields) => reservationOf(name, fields)),
    closed: lock.closed,
  };
}

module.exports = {inspect};
