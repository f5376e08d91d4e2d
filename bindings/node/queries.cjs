// Reads the value, the last job or the leader of a lock without acquiring it.
"use strict";

const {DexLockError, checked} = require("./errors.cjs");
const {checkOptions} = require("./options.cjs");

/** @typedef {import("./agent.cjs").UseAgent} UseAgent */

/**
 * @param {UseAgent} useAgent
 * @param {Record<string, unknown>} request
 */
async function query(useAgent, request) {
  const use = useAgent();
  try {
    return await use.agent.call(request);
  } finally {
    use.end();
  }
}

/**
 * @param {UseAgent} useAgent
 * @param {string} name
 */
async function readValue(useAgent, name) {
  const {value, token, by_holder: byHolder} = await query(useAgent, {do: "read_value", name});
  return value === null ? null : {value, token, byHolder};
}

/**
 * @param {UseAgent} useAgent
 * @param {string} name
 */
async function lastJob(useAgent, name) {
  const {job} = await query(useAgent, {do: "last_job", name});
  return job === null ? null : {
    token: job.token,
    exitStatus: job.exit_status,
    succeeded: job.succeeded,
    host: job.host,
    started: new Date(job.started_ms),
    duration: job.duration_ms,
    lastSuccess: job.last_success_ms === null ? null : new Date(job.last_success_ms),
  };
}

/**
 * @param {UseAgent} useAgent
 * @param {string} name
 * @param {{signal?: AbortSignal}} [options]
 */
async function* observe(useAgent, name, options = {}) {
  checkOptions("observe()", options);
  const {signal, ...unknown} = options;
  const [misspelled] = Object.keys(unknown);
  if (misspelled !== undefined) {
    throw new DexLockError(`unknown option '${misspelled}'; observe() accepts only 'signal'`, "bad_argument");
  }
  signal?.throwIfAborted();
  const use = useAgent();
  /** @type {import("./agent.cjs").AgentEvent[]} */
  const events = [];
  /** @type {(value?: unknown) => void} */
  let wake = () => {};
  const giveUp = () => wake();
  let id = 0;
  // Closing the client must not depend on the caller, which may never ask for the next leader.
  const stop = () => {
    if (id !== 0) {
      use.agent.cancel(id);
      id = 0;
    }
    use.end();
    wake();
  };
  use.onClose = stop;
  try {
    id = use.agent.ask({do: "observe", name}, (event) => {
      events.push(event);
      wake();
    });
    signal?.addEventListener("abort", giveUp);
    while (id !== 0) {
      signal?.throwIfAborted();
      const event = events.shift();
      if (event === undefined) {
        await new Promise((resolve) => {
          wake = resolve;
        });
      } else {
        const {value, token} = checked(event);
        yield value === null ? null : {value, token};
      }
    }
  } finally {
    signal?.removeEventListener("abort", giveUp);
    stop();
  }
}

module.exports = {lastJob, observe, query, readValue};
