// Runs dex-lock without a shell, and copies its messages to the job's log as they arrive.
"use strict";

const {spawn, spawnSync} = require("node:child_process");
const readline = require("node:readline");
const {log} = require("./runner.cjs");

// The runner kills a canceled step after ten seconds.
const STOP_LIMIT_MS = 7000;

/**
 * @typedef {{key: string, note: ?string, since_ms: number, until_ms: number}} Reservation
 * @typedef {{group: ?string, majority: boolean, needed: number, lock: ?{reservations: Reservation[]},
 *            servers: {name: string, trouble: ?string, lock: ?object}[]}} View
 */

/** Throws if the program is too old. Returns false if it does not run. */
function checkVersion(program = "dex-lock") {
  const {status, stdout} = spawnSync(program, ["--version"], {encoding: "utf8"});
  if (/^dex-lock 0\.[0-7]\./.test(stdout ?? "")) {
    throw new Error(`this runner has ${stdout.trim()}, but the action needs 0.8.0 or later; upgrade it as ` +
      'docs/upgrading.md describes, or set the inputs "archive" and "sha256" to a newer release');
  }
  return status === 0;
}

/**
 * Leaves out options that are empty. Throws if the step is canceled, but only after the program has exited.
 * @param {string[]} command
 * @param {string} lock
 * @param {{options?: Record<string, string>, env?: NodeJS.ProcessEnv, onStart?: (pid: number) => void,
 *          limit?: number}} [settings]
 * @returns {Promise<{status: ?number, stdout: string}>}
 */
function dexLock(command, lock, {options = {}, env, onStart, limit} = {}) {
  const flags = Object.entries(options).flatMap(([name, value]) => (value ? [`--${name}=${value}`] : []));
  return new Promise((resolve, reject) => {
    let stdout = "";
    let canceled = false;
    // The runner signals only the first process of a step.
    const cancel = () => {
      canceled = true;
      child.kill("SIGTERM");
      setTimeout(() => child.kill("SIGKILL"), STOP_LIMIT_MS).unref();
    };
    process.on("SIGINT", cancel).on("SIGTERM", cancel);
    const child = spawn("dex-lock", [...command, ...flags, "--", lock],
      {env, stdio: ["ignore", "pipe", "pipe"], timeout: limit});
    if (child.pid) onStart?.(child.pid);
    child.stdout.setEncoding("utf8").on("data", (text) => (stdout += text));
    readline.createInterface({input: child.stderr}).on("line", log);
    child.on("error", (error) => reject(new Error(
      `cannot run dex-lock (${error.message}); install it on PATH, or set the inputs "archive" and "sha256"`)));
    child.on("close", (status) => {
      process.off("SIGINT", cancel).off("SIGTERM", cancel);
      if (canceled) reject(new Error("the step was canceled"));
      else resolve({status, stdout});
    });
  });
}

/**
 * Returns null if dex-lock has printed an error instead.
 * @param {string} lock
 * @param {NodeJS.ProcessEnv} [env]
 * @param {number} [limit]
 * @returns {Promise<?View>}
 */
async function show(lock, env, limit) {
  const {stdout} = await dexLock(["show", "--json"], lock, {env, limit});
  /** @type {?View} */
  const view = stdout ? JSON.parse(stdout) : null;
  for (const {trouble} of view?.servers ?? []) {
    if (trouble) log(trouble);
  }
  return view;
}

/**
 * @param {View} view
 * @param {string} key
 */
function reservationIn(view, key) {
  return view.lock?.reservations?.find((reservation) => reservation.key === key);
}

/** @param {View} view */
function isLocal(view) {
  return view.servers.some((server) => /^dir:/i.test(server.name));
}

/**
 * A server can accept the connection and still fail to read the lock.
 * @param {View} view
 */
function isReliable(view) {
  return view.majority && view.servers.filter((server) => server.lock).length >= view.needed;
}

/**
 * Returns whether the confirmed reservation still exists, or null if its servers cannot be read.
 * @param {import("./claim.cjs").Claim} claim
 * @param {number} [limit]
 */
async function isIntact({lock, key, env, group, since}, limit) {
  const view = await show(lock, env, limit);
  if (!view || !isReliable(view)) return null;
  const reservation = reservationIn(view, key);
  return !reservation && group && view.group !== group ? null : reservation?.since_ms === since;
}

module.exports = {checkVersion, dexLock, isIntact, isLocal, isReliable, reservationIn, show};
