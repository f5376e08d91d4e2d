// The main step of the action. action.yml describes its inputs.
"use strict";

const {spawn} = require("node:child_process");
const fs = require("node:fs");
const path = require("node:path");
const {canWatchRunner, runnerCandidates} = require("./ancestors.cjs");
const {RENEWER_LOG, earlierClaims, load, register, save} = require("./claim.cjs");
const {ownStamp, stampOf, stamped, takeTurn} = require("./deployment.cjs");
const {installWrapper} = require("./early_end.cjs");
const {finish} = require("./finish.cjs");
const {install} = require("./install.cjs");
const {exportKey, jobKey, runAddress, runKey} = require("./keys.cjs");
const {checkVersion, dexLock, isLocal, isReliable, reservationIn, show} = require("./program.cjs");
const {annotate, input, log, privateDirectory, publish, runStep} = require("./runner.cjs");
const {RENEWED_FOR_MS} = require("./timing.cjs");

const BUSY_STATUS = 124;
// A note has at most 200 bytes, and each colon counts as three.
const ADDRESS_LIMIT = 190;

function checkedInputs() {
  const lock = input("lock");
  const mode = input("mode") || "job";
  if (mode === "install") {
    if (lock) throw new Error('the mode "install" takes no lock; remove the input "lock", or use another mode');
    return {lock, mode};
  }
  if (!lock) throw new Error('the input "lock" is empty; set it to the name of a lock');
  if (!["job", "start", "continue", "end"].includes(mode)) {
    throw new Error(`the mode "${mode}" is unknown; use job, start, continue, end or install`);
  }
  if (["start", "continue"].includes(mode) && !input("for")) {
    throw new Error(`the mode "${mode}" needs the input "for", because nothing renews a reservation between jobs; ` +
      "set it to a time that is longer than the run, such as 2h");
  }
  return {lock, mode};
}

/** @param {import("./program.cjs").View} view */
function refuseLocal(view) {
  if (isLocal(view)) {
    throw new Error("local locks and dir: stores do not keep other runners out; " +
      "set DEXLOCK_SERVERS to servers that all runners share, and do not set DEXLOCK_LOCAL");
  }
}

/** @typedef {import("./claim.cjs").Claim} Claim */

/** @param {string} lock */
function busy(lock) {
  return new Error(`${lock} is still in use; re-run the job later, or increase "wait"`);
}

/**
 * @param {string} directory
 * @param {string} key
 */
function startRenewer(directory, key) {
  const args = [path.join(__dirname, "renewer.cjs"), `--as=${key}`, directory, JSON.stringify(runnerCandidates())];
  if (process.env.RUNNER_ENVIRONMENT !== "github-hosted" && !canWatchRunner()) {
    annotate("warning", "cannot find the runner's process, so the lock may stay reserved indefinitely if the runner " +
      'dies; set "for" in container jobs on self-hosted runners');
  }
  const output = fs.openSync(path.join(directory, RENEWER_LOG), "a", 0o600);
  const child = spawn(process.execPath, args, {detached: true, stdio: ["ignore", output, output]});
  fs.closeSync(output);
  child.on("error", () => {}).unref();
  if (!child.pid) throw new Error('cannot start the process that renews the reservation; re-run the job, or set "for"');
  return child.pid;
}

/**
 * Saves the claim for the post step before it waits, because a request that fails may still have made the reservation.
 * @param {Claim} claim
 * @param {string} mode
 * @param {import("./program.cjs").Reservation} [existing]
 */
async function reserve(claim, mode, existing) {
  const {lock, key, of = "", renews} = claim;
  // The claim contains credentials, so the runner receives only the name of its directory.
  const directory = privateDirectory();
  const update = (/** @type {Partial<Claim>} */ changes) => save(directory, "claim", Object.assign(claim, changes));
  update({});
  publish("GITHUB_STATE", `claim=${directory}`);

  const command = ["reserve", "--json", ...(renews ? ["--renewed"] : [])];
  /** @returns {Promise<?import("./program.cjs").Reservation>} Null means that the lock is busy. */
  const request = async (/** @type {Record<string, string>} */ options) => {
    const settings = {options: {as: key, of, ...options}, onStart: (/** @type {number} */ pid) => update({pid})};
    const {status, stdout} = await dexLock(command, lock, settings);
    if (status === BUSY_STATUS) return null;
    if (status === 0) return JSON.parse(stdout).reservation;
    throw new Error(`cannot reserve ${lock}; correct the problem that dex-lock has printed in this step's log`);
  };
  const text = input("note") || runAddress().slice(-ADDRESS_LIMIT);
  const options = {for: input("for") || `${RENEWED_FOR_MS}ms`, wait: input("wait"), note: text};
  if (mode === "start") {
    existing = await takeTurn(claim, text, request, update) ?? undefined;
    if (!existing) throw busy(lock);
    options.note = "";
  } else if (mode === "continue") {
    Object.assign(options, {wait: "0", note: stamped(text, stampOf(existing) ?? ownStamp())});
  }
  const reservation = await request(options);
  if (!reservation) throw busy(lock);
  const {since_ms: since, until_ms: until} = reservation;
  update({since, until, group: claim.group ?? (await show(lock))?.group});
  if (mode !== "job" && since !== existing?.since_ms) throw nothingToContinue(lock);
  register(directory);
  if (renews) {
    update({pid: startRenewer(directory, key)});
    installWrapper(directory);
  }
  log(`${lock} is reserved as ${key}`);
}

/** @param {string} lock */
function nothingToContinue(lock) {
  return new Error(`this run has no reservation of ${lock} to continue, so another client may have used the lock; ` +
    're-run all jobs, and check that an earlier job has the mode "start", the same "id" and a long enough "for"');
}

/**
 * Ends the reservation of this job if it has one, and otherwise the reservation of the run.
 * @param {string} lock
 */
async function end(lock) {
  // An outage is no reason to give up here, because the release is repeated.
  const view = await show(lock);
  if (view) refuseLocal(view);
  const preferredKey = process.env.DEX_LOCK_ACTION_JOB_KEY;
  /** @type {Claim} */
  const claim = {lock, key: runKey(), preferredKey, releases: true, env: process.env, group: view?.group ?? null};
  await finish(claim);
  if (claim.ends === null) {
    annotate("warning", `this run has no reservation of ${lock} to end; if "start" has succeeded, check that it has the ` +
      'same "id" and a long enough "for"');
  }
  for (const directory of earlierClaims()) {
    const {key, since} = load(directory);
    if (key === claim.key && since === claim.ends) save(directory, "ended", {});
  }
}

runStep(async () => {
  const {lock, mode} = checkedInputs();
  if (mode === "install" || input("archive") || input("sha256")) {
    await install(input("archive"), input("sha256"));
    // The new program is ahead of the existing wrappers on PATH.
    for (const directory of earlierClaims().filter((earlier) => load(earlier).renews)) installWrapper(directory);
  } else {
    checkVersion();
  }
  if (mode === "install") return;
  if (mode === "end") return end(lock);
  const view = await show(lock);
  if (!view) throw new Error("cannot read the lock; correct the problem that dex-lock has printed in this step's log");
  refuseLocal(view);
  const key = mode === "job" ? jobKey() : runKey();
  const existing = reservationIn(view, key);
  if (mode === "continue") {
    if (!isReliable(view)) throw new Error(`cannot read ${lock}; re-run all jobs when the lock servers are reachable`);
    if (!existing) throw nothingToContinue(lock);
  } else if (mode === "job" && !input("of") && reservationIn(view, runKey())) {
    throw new Error(`this job would wait for its own run, which has reserved ${lock}; use the mode "continue"`);
  }
  // If an earlier step of this job has made the reservation, its post step runs last and releases it.
  const releases = mode === "job" && !existing;
  const claim = {lock, key, releases, env: process.env, group: view.group, of: input("of"), renews: !input("for")};
  await reserve({...claim, unread: !isReliable(view)}, mode, existing);
  exportKey(key);
});
