// Checks that a reservation has lasted, and releases it if this job is responsible for that.
"use strict";

const {setTimeout: sleep} = require("node:timers/promises");
const {dexLock, isLocal, isReliable, reservationIn, show} = require("./program.cjs");

const ATTEMPT_DELAYS_MS = [0, 1000, 3000];

/**
 * @typedef {object} Claim
 * @property {string} lock
 * @property {string} key
 * @property {boolean} releases
 * @property {NodeJS.ProcessEnv} env The environment of the main step.
 * @property {?string} group The ID of the lock servers, if it is known.
 * @property {number} [pid] The process that is waiting for the lock.
 * @property {number} [since] When the reservation was made, if it was confirmed.
 * @property {boolean} [lost] Whether the reservation had ended before the job did.
 */

/**
 * Returns false if the environment does not give access to the servers that have the reservation.
 * @param {Claim} claim
 * @param {NodeJS.ProcessEnv} env
 */
async function finishWith(claim, env) {
  const {lock, key, releases, group, since} = claim;
  const view = await show(lock, env);
  if (!view || !isReliable(view) || isLocal(view)) return false;
  const reservation = reservationIn(view, key);
  // Other servers would confirm the release without having changed anything.
  if (!reservation && group && view.group !== group) return false;
  // Only the first reading counts, because a release that seems to fail may still take effect.
  claim.lost ??= Boolean(since) && reservation?.since_ms !== since;
  if (releases && (await dexLock(["unreserve"], lock, {options: {as: key}, env})).status !== 0) return false;
  if (claim.lost) {
    throw new Error(`the reservation of ${lock} expired or was removed during this job, so another client may have ` +
      `used the lock; check "dex-lock history ${lock}", and make "for" longer than the job`);
  }
  return true;
}

/**
 * Later steps may have selected other servers or credentials, so the original environment goes first. The current
 * one helps if the original credentials have expired.
 * @param {Claim} claim
 */
async function finish(claim) {
  const {PATH, DEXLOCK_CONF, DEXLOCK_LOCAL, DEXLOCK_SERVERS} = claim.env;
  const current = {...process.env, PATH, DEXLOCK_CONF, DEXLOCK_LOCAL, DEXLOCK_SERVERS};
  for (const delay of ATTEMPT_DELAYS_MS) {
    await sleep(delay);
    if (await finishWith(claim, claim.env) || await finishWith(claim, current)) return;
  }
  const cause = "its lock servers are unreachable, refuse the request, or are no longer configured";
  throw new Error(claim.releases
    ? `cannot release ${claim.lock}, because ${cause}; wait until the reservation expires, or run ` +
      `"dex-lock unreserve ${claim.lock} --as ${claim.key}" with those servers`
    : `cannot confirm that ${claim.lock} is still reserved, because ${cause}; check them, and re-run all jobs`);
}

module.exports = {finish};
