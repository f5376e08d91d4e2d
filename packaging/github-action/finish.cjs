// Checks that a reservation has lasted, and releases it if this job is responsible for that.
"use strict";

const {setTimeout: sleep} = require("node:timers/promises");
const {dexLock, isLocal, isReliable, reservationIn, show} = require("./program.cjs");
const {isContested} = require("./deployment.cjs");
const {annotate} = require("./runner.cjs");
const {RELEASE_LIMIT_MS, RETRY_MS} = require("./timing.cjs");

/** @typedef {import("./claim.cjs").Claim} Claim */

/**
 * Returns false if the environment does not give access to the servers that have the reservation.
 * @param {Claim} claim
 * @param {NodeJS.ProcessEnv} env
 * @param {number} began When the job's work had finished.
 */
async function finishWith(claim, env, began) {
  const {lock, releases, group, since, until = 0} = claim;
  const view = await show(lock, env);
  if (!view || !isReliable(view) || isLocal(view)) return false;
  const key = claim.preferredKey && reservationIn(view, claim.preferredKey) ? claim.preferredKey : claim.key;
  const reservation = reservationIn(view, key);
  // Other servers would confirm the release without having changed anything.
  if (!reservation && group && view.group !== group) return false;
  Object.assign(claim, {key, preferredKey: undefined});
  if (releases && isContested(reservation)) {
    annotate("warning", `${lock} stays reserved until it expires, because two deployments of this run have the same ` +
      `key, and one may still be running; give each its own "id", and run "dex-lock unreserve ${lock} --as ${key}"`);
    return true;
  }
  // A reservation that has expired while this step was waiting for the servers has outlasted the job.
  const hasOutlasted = !reservation && began < until && until <= Date.now();
  // Only the first reading counts, because a release that seems to fail may still take effect.
  claim.lost ??= Boolean(since) && !hasOutlasted && reservation?.since_ms !== since;
  claim.ends ??= reservation?.since_ms ?? null;
  if (releases && (await dexLock(["unreserve"], lock, {options: {as: key}, env})).status !== 0) return false;
  if (claim.lost) {
    throw new Error(`the reservation of ${lock} expired or was removed during this job, so another client may have ` +
      `used the lock; check "dex-lock history ${lock}", and ` +
      (claim.renews ? "the runner's access to the lock servers" : 'make "for" longer than the job'));
  }
  return true;
}

/**
 * Later steps may have selected other servers or credentials, so the original environment goes first. The current
 * one helps if the original credentials have expired.
 * @param {Claim} claim
 */
async function finish(claim) {
  const {PATH, DEXLOCK_CONF, DEXLOCK_GROUP, DEXLOCK_LOCAL, DEXLOCK_SERVERS} = claim.env;
  const current = {...process.env, PATH, DEXLOCK_CONF, DEXLOCK_GROUP, DEXLOCK_LOCAL, DEXLOCK_SERVERS};
  const began = Date.now();
  const deadline = performance.now() + RELEASE_LIMIT_MS;
  for (;;) {
    if (await finishWith(claim, claim.env, began) || await finishWith(claim, current, began)) return;
    if (claim.unread && !claim.since) {
      return annotate("warning", `skipping the release of ${claim.lock}, because this job has never been able to read it`);
    }
    if (performance.now() >= deadline) break;
    await sleep(RETRY_MS);
  }
  const cause = "its lock servers are unreachable, refuse the request, or are no longer configured";
  throw new Error(claim.releases
    ? `cannot release ${claim.lock}, because ${cause}; wait until the reservation expires, or run ` +
      [claim.preferredKey, claim.key].filter(Boolean).map((key) => `"dex-lock unreserve ${claim.lock} --as ${key}"`)
        .join(" or ") + " with those servers"
    : `cannot confirm that ${claim.lock} is still reserved, because ${cause}; check them, and re-run all jobs`);
}

module.exports = {finish};
