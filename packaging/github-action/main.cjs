// The main step of the action. action.yml describes its inputs.
"use strict";

const fs = require("node:fs");
const path = require("node:path");
const {finish} = require("./finish.cjs");
const {install} = require("./install.cjs");
const {exportKey, jobKey, runAddress, runKey} = require("./keys.cjs");
const {dexLock, isLocal, isReliable, reservationIn, show} = require("./program.cjs");
const {input, log, privateDirectory, publish, runStep} = require("./runner.cjs");

const BUSY_STATUS = 124;
// A note has at most 200 bytes, and each colon counts as three.
const ADDRESS_LIMIT = 190;

function checkedInputs() {
  const lock = input("lock");
  const mode = input("mode") || "job";
  if (!lock) throw new Error('the input "lock" is empty; set it to the name of a lock');
  if (!["job", "start", "continue", "end"].includes(mode)) {
    throw new Error(`the mode "${mode}" is unknown; use job, start, continue or end`);
  }
  if (mode !== "end" && !input("for")) {
    throw new Error('the input "for" is required, because a runner that dies cannot release the lock; ' +
      "set it to a time that is longer than the job, such as 2h");
  }
  return {lock, mode};
}

/** @param {string} lock */
async function checkedView(lock) {
  const view = await show(lock);
  if (!view) throw new Error("cannot read the lock; correct the problem that dex-lock has printed in this step's log");
  if (isLocal(view)) {
    throw new Error("local locks and dir: stores do not keep other runners out; " +
      "set DEXLOCK_SERVERS to servers that all runners share, and do not set DEXLOCK_LOCAL");
  }
  return view;
}

/**
 * Saves the claim for the post step before it waits, because a request that fails may still have made the reservation.
 * @param {import("./finish.cjs").Claim} claim
 * @param {string} wait
 */
async function reserve(claim, wait) {
  const {lock, key} = claim;
  // The claim contains credentials, so the runner receives only the name of its file.
  const file = path.join(privateDirectory(), "claim.json");
  const save = (/** @type {Partial<typeof claim>} */ changes) => {
    fs.writeFileSync(`${file}.new`, JSON.stringify({...claim, ...changes}), {mode: 0o600});
    fs.renameSync(`${file}.new`, file);
  };
  save({});
  publish("GITHUB_STATE", `claim=${file}`);

  const note = input("note") || runAddress().slice(-ADDRESS_LIMIT);
  const options = {as: key, for: input("for"), of: input("of"), wait, note};
  const {status, stdout} = await dexLock(["reserve", "--json"], lock, {options, onStart: (pid) => save({pid})});
  if (status === BUSY_STATUS) throw new Error(`${lock} is still in use; re-run the job later, or increase "wait"`);
  if (status !== 0) {
    throw new Error(`cannot reserve ${lock}; correct the problem that dex-lock has printed in this step's log`);
  }
  /** @type {import("./program.cjs").Reservation} */
  const reservation = JSON.parse(stdout).reservation;
  save({since: reservation.since_ms, group: claim.group ?? (await show(lock))?.group});
  log(`${lock} is reserved as ${key}`);
  return reservation;
}

runStep(async () => {
  const {lock, mode} = checkedInputs();
  if (input("archive") || input("sha256")) await install(input("archive"), input("sha256"));
  const view = await checkedView(lock);
  const key = mode === "job" ? jobKey() : runKey();
  const existing = reservationIn(view, key);
  const claim = {lock, key, releases: false, env: process.env, group: view.group};

  if (mode === "end") return finish({...claim, releases: true});
  if (mode === "continue") {
    if (!isReliable(view)) throw new Error(`cannot read ${lock}; re-run all jobs when the lock servers are reachable`);
    if (!existing || (await reserve(claim, "0")).since_ms !== existing.since_ms) {
      throw new Error(`this run has no reservation of ${lock} to continue, so another client may have used the lock; ` +
        're-run all jobs, and check that an earlier job has the mode "start" and a long enough "for"');
    }
  } else if (mode === "job" && !input("of") && reservationIn(view, runKey())) {
    throw new Error(`this job would wait for its own run, which has reserved ${lock}; use the mode "continue"`);
  } else {
    // If an earlier step of this job has made the reservation, its post step runs last and releases it.
    await reserve({...claim, releases: mode === "job" && !existing}, input("wait"));
  }
  exportKey(key);
});
