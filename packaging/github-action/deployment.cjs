// Keeps apart the deployments of one run that have the same key, because the workflow gives them no "id".
// A stamp at the end of the reservation's note names the attempt and the job that has started the deployment.
"use strict";

const {setTimeout: sleep} = require("node:timers/promises");
const {jobKey} = require("./keys.cjs");
const {dexLock, isReliable, reservationIn, show} = require("./program.cjs");
const {annotate, input} = require("./runner.cjs");
const {RETRY_MS} = require("./timing.cjs");

const ATTEMPT = `attempt-${process.env.GITHUB_RUN_ATTEMPT || 1}`;
const CONTESTED = `${ATTEMPT}-contested`;
const NOTE_LIMIT = 200;
/** @type {Record<string, number>} */
const UNIT_MS = {ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000};

/** @typedef {import("./program.cjs").Reservation} Reservation */

/**
 * Returns the stamp only if it is from this attempt.
 * @param {Reservation} [reservation]
 */
function stampOf(reservation) {
  return reservation?.note?.match(new RegExp(` (${ATTEMPT}-\\w+)$`))?.[1];
}

function ownStamp() {
  return `${ATTEMPT}-${jobKey().slice(-8)}`;
}

/**
 * Shortens the text until the stamp fits. Each byte that dex-lock escapes counts as three.
 * @param {string} text
 * @param {string} stamp
 */
function stamped(text, stamp) {
  const size = (/** @type {string} */ note) => Buffer.from(note).toString("latin1").replace(/[^\w.@/+-]/g, "%00").length;
  const kept = [...text].slice(0, NOTE_LIMIT);
  while (size(`${kept.join("")} ${stamp}`) > NOTE_LIMIT) kept.pop();
  return `${kept.join("")} ${stamp}`;
}

/**
 * Returns true if a "start" has given up waiting for this reservation. Its "end" looks the same as the holder's.
 * @param {Reservation} [reservation]
 */
function isContested(reservation) {
  return stampOf(reservation) === CONTESTED;
}

/**
 * Marks the reservation of the deployment that this job has given up waiting for.
 * @param {import("./claim.cjs").Claim} claim
 * @param {string} text The note.
 */
async function contest({lock, key, of = "", env}, text) {
  const view = await show(lock, env);
  // The request would replace a reservation that has expired by this runner's clock, which may be wrong.
  if (view && isReliable(view) && !reservationIn(view, key)) return;
  await dexLock(["reserve"], lock, {options: {as: key, for: "1s", of, wait: "10", note: stamped(text, CONTESTED)}, env});
}

/** @param {string} duration */
function milliseconds(duration) {
  const parts = [...duration.matchAll(/([\d.]+)\s*(ms|[smhd])?/g)];
  return parts.reduce((sum, [, number, unit]) => sum + Number(number) * UNIT_MS[unit ?? "s"], 0);
}

/**
 * Returns the key's reservation, unless it has expired by this runner's clock or cannot be read.
 * @param {import("./claim.cjs").Claim} claim
 */
async function read({lock, key}) {
  const view = await show(lock);
  return view && isReliable(view) ? reservationIn(view, key) : undefined;
}

/**
 * Waits until this job is the only one of its attempt that has started a deployment with the key, and returns the
 * reservation. Returns null if the time in the input "wait" has passed.
 * @param {import("./claim.cjs").Claim} claim
 * @param {string} text The note.
 * @param {(options: Record<string, string>) => Promise<?Reservation>} request Runs `reserve`.
 * @param {(changes: {contests?: string}) => void} update Saves changes to the claim.
 */
async function takeTurn(claim, text, request, update) {
  const stamp = ownStamp();
  const deadline = input("wait") ? performance.now() + milliseconds(input("wait")) : Infinity;
  for (let round = 0; ; round++) {
    const began = performance.now();
    const existing = await read(claim);
    // An earlier step of this job has started the deployment.
    if (round === 0 && existing && stampOf(existing) === stamp) return existing;
    if (!stampOf(existing)) {
      const wait = round && input("wait") ? `${Math.max(0, Math.round(deadline - began))}ms` : input("wait");
      const made = await request({wait, "note": stamped(text, stamp), "for": input("for"), "unless-stamped": `${ATTEMPT}-`});
      if (made) return made;
      // Before the deadline, only another job's stamp makes the request fail.
      if (performance.now() >= deadline && !stampOf(await read(claim))) {
        update({contests: undefined});
        return null;
      }
    }
    if (round === 0) {
      update({contests: text});
      annotate("warning", `another job of this run has started a deployment with ${claim.lock}, so this job waits for ` +
        'its end; give each deployment its own "id", or use the mode "continue" if both jobs belong to one deployment');
    }
    if (performance.now() >= deadline) {
      await contest(claim, text);
      update({contests: undefined});
      return null;
    }
    await sleep(RETRY_MS);
  }
}

module.exports = {contest, isContested, ownStamp, stampOf, stamped, takeTurn};
