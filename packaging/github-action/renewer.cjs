// Extends a short reservation until the post step stops this process, the runner dies or the reservation ends.
//
// Usage: renewer.cjs --as=KEY DIRECTORY RUNNER_CANDIDATES.  The post step recognizes the process by its first argument.
"use strict";

const fs = require("node:fs");
const {setTimeout: sleep} = require("node:timers/promises");
const {isAlive} = require("./ancestors.cjs");
const {hasEnded, load, save} = require("./claim.cjs");
const {dexLock, isIntact} = require("./program.cjs");
const {runStep} = require("./runner.cjs");
const {RENEWAL_INTERVAL_MS, RENEWAL_LIMIT_MS, RENEWED_FOR_MS, RETRY_MS} = require("./timing.cjs");

const [directory, candidates] = process.argv.slice(3);

/**
 * Returns null if the attempt must be repeated.
 * @param {import("./claim.cjs").Claim} claim
 * @returns {Promise<?{lost?: boolean, until?: number}>}
 */
async function renew(claim) {
  const {lock, key, of = "", since} = claim;
  const intact = await isIntact(claim, RENEWAL_LIMIT_MS);
  if (!intact) return intact === false ? {lost: true} : null;
  const options = {as: key, for: `${RENEWED_FOR_MS}ms`, of, wait: "10"};
  const {status, stdout} = await dexLock(["reserve", "--json", "--renewed"], lock, {options, limit: RENEWAL_LIMIT_MS});
  if (status !== 0) return null;
  const {reservation} = JSON.parse(stdout);
  if (reservation.since_ms === since) return {until: reservation.until_ms};
  // The reservation has ended since the check, and the request has made a new one.
  await dexLock(["unreserve"], lock, {options: {as: key}, limit: RENEWAL_LIMIT_MS});
  return {lost: true};
}

runStep(async () => {
  const claim = load(directory);
  /** @type {import("./ancestors.cjs").Ancestor[]} */
  const ancestors = JSON.parse(candidates);
  // The processes between the runner and the main step exit together with that step.
  await sleep(RETRY_MS);
  const runner = ancestors.find(isAlive) ?? ancestors[0];
  await sleep(RENEWAL_INTERVAL_MS - RETRY_MS);
  while (!hasEnded(directory) && (runner ? isAlive(runner) : fs.existsSync(directory))) {
    const result = await renew(claim);
    if (result) save(directory, "renewal", result);
    if (result?.lost) return;
    await sleep(result ? RENEWAL_INTERVAL_MS : RETRY_MS);
  }
});
