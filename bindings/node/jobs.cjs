// Finds the jobs of `once` or `recordOutcome` that have finished by calling process.exit(0).
"use strict";

const {AsyncLocalStorage} = require("node:async_hooks");

/** @typedef {{done: () => void, handlesSignals: boolean}} Job */

/** @type {AsyncLocalStorage<Job[]>} */
const enclosingJobs = new AsyncLocalStorage();
let running = 0;

/**
 * A signal handler that a job installs runs in that job's context, but its exit interrupts the job.
 * @param {string | symbol} event
 */
function onNewListener(event) {
  if (String(event).startsWith("SIG")) {
    for (const job of enclosingJobs.getStore() ?? []) {
      job.handlesSignals = true;
    }
  }
}

/**
 * @template Result
 * @param {() => Result | PromiseLike<Result>} work
 * @param {() => void} done
 * @returns {Promise<Result>}
 */
async function runJob(work, done) {
  if (running++ === 0) {
    process.on("newListener", onNewListener);
  }
  try {
    return await enclosingJobs.run([...enclosingJobs.getStore() ?? [], {done, handlesSignals: false}], work);
  } finally {
    if (--running === 0) {
      process.off("newListener", onNewListener);
      enclosingJobs.disable(); // Tracking the context slows down every promise.
    }
  }
}

/** Marks the jobs whose own code is exiting as done. */
function finishExitingJobs() {
  for (const job of enclosingJobs.getStore() ?? []) {
    if (!job.handlesSignals) {
      job.done();
    }
  }
}

module.exports = {finishExitingJobs, runJob};
