// The post step of the action. It runs at the end of the job, even after a failure or a cancellation.
"use strict";

const fs = require("node:fs");
const {setTimeout: sleep} = require("node:timers/promises");
const {finish} = require("./finish.cjs");
const {runStep} = require("./runner.cjs");

const POLL_MS = 100;
const POLLS_BEFORE_KILL = 70;

/**
 * Stops a `reserve` that has survived the main step, because it could get the lock after the release.
 * @param {number} pid
 * @param {string} key
 */
async function stopWaiter(pid, key) {
  try {
    // The arguments show whether the ID now belongs to another process.
    for (let polls = 0; fs.readFileSync(`/proc/${pid}/cmdline`, "utf8").includes(`\0--as=${key}\0`); polls++) {
      if (polls === 0) process.kill(pid, "SIGTERM");
      if (polls === POLLS_BEFORE_KILL) process.kill(pid, "SIGKILL");
      await sleep(POLL_MS);
    }
  } catch {
    // The process has exited.
  }
}

runStep(async () => {
  const file = process.env.STATE_claim;
  if (!file) return;
  if (!fs.existsSync(file)) {
    throw new Error("cannot check or release the reservation, because a step has emptied RUNNER_TEMP; wait until it " +
      "expires, or run dex-lock unreserve with the key from this job's log");
  }
  /** @type {import("./finish.cjs").Claim} */
  const claim = JSON.parse(fs.readFileSync(file, "utf8"));
  fs.rmSync(file);
  if (claim.pid) await stopWaiter(claim.pid, claim.key);
  if (claim.releases || claim.since) await finish(claim);
});
