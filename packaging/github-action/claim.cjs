// Stores a job's claim to a reservation in a private directory. The main step writes the claim, and the renewer, the
// wrapper and the post step read it. Each file has only one writer at a time.
"use strict";

const fs = require("node:fs");
const path = require("node:path");
const {publish, variable} = require("./runner.cjs");

const RENEWER_LOG = "renewer.log";

/**
 * @typedef {object} Claim
 * @property {string} lock
 * @property {string} key
 * @property {boolean} releases
 * @property {NodeJS.ProcessEnv} env The environment of the main step.
 * @property {?string} group The ID of the lock servers, if it is known.
 * @property {string} [preferredKey] Replaces the key if the first reliable view has a reservation for it.
 * @property {?number} [ends] When the reservation that is being released was made, or null if there is none.
 * @property {boolean} [unread] Whether the main step was unable to read the lock.
 * @property {string} [of]
 * @property {number} [pid] The process that is waiting for the lock, or renewing the reservation.
 * @property {number} [since] When the reservation was made, if it was confirmed.
 * @property {number} [until] When the reservation expires, as last confirmed.
 * @property {boolean} [renews]
 * @property {string} [contests] The note, if the job has waited for another deployment with the same key.
 * @property {boolean} [lost] Whether the reservation had ended before the job did.
 */

/**
 * @param {string} directory
 * @param {"claim" | "renewal" | "ended"} name
 * @param {Partial<Claim>} fields
 */
function save(directory, name, fields) {
  const file = path.join(directory, `${name}.json`);
  // A step may have emptied RUNNER_TEMP. The post step reports that.
  if (!fs.existsSync(directory)) return;
  fs.writeFileSync(`${file}.new`, JSON.stringify(fields), {mode: 0o600});
  fs.renameSync(`${file}.new`, file);
}

/**
 * @param {string} directory
 * @returns {Claim}
 */
function load(directory) {
  const files = ["claim.json", "renewal.json"].map((name) => path.join(directory, name)).filter(fs.existsSync);
  return Object.assign({}, ...files.map((file) => JSON.parse(fs.readFileSync(file, "utf8"))));
}

/**
 * Returns true if the job has ended the reservation itself.
 * @param {string} directory
 */
function hasEnded(directory) {
  return fs.existsSync(path.join(directory, "ended.json"));
}

/** Returns the directories of the claims that earlier steps of this job have registered. */
function earlierClaims() {
  const names = (process.env.DEX_LOCK_ACTION_CLAIMS ?? "").split(" ").filter(Boolean);
  return names.map((name) => path.join(variable("RUNNER_TEMP"), name)).filter(fs.existsSync);
}

/** @param {string} directory */
function register(directory) {
  const names = [...earlierClaims(), directory].map((one) => path.basename(one));
  publish("GITHUB_ENV", `DEX_LOCK_ACTION_CLAIMS=${names.join(" ")}`);
}

module.exports = {RENEWER_LOG, earlierClaims, hasEnded, load, register, save};
