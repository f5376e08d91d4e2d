// Validates the options of a lock, and translates them into a request for the agent.
"use strict";

const {basename} = require("node:path");

const {DexLockError} = require("./errors.cjs");

/** @type {Record<string, string>} */
const TIMES = {wait: "wait_ms", timeout: "timeout_ms", stopTimeout: "stop_timeout_ms"};
const OTHERS = new Set(["shared", "permits", "of", "also", "any", "fifo", "fences", "once", "replace", "replaceable",
  "order", "latest"]);

/** @param {string} message */
function warn(message) {
  process.emitWarning(message, "DexLockWarning");
}

/**
 * Returns whole milliseconds, or undefined for the default. JSON would turn NaN and Infinity into null.
 * @param {string} option
 * @param {unknown} value
 */
function wholeTime(option, value) {
  if (value === undefined || (option === "wait" && typeof value === "number" && value > Number.MAX_SAFE_INTEGER)) {
    return undefined;
  }
  if (typeof value !== "number" || !Number.isFinite(value)) {
    throw new DexLockError(`the option '${option}' is ${String(value)}; give a number of milliseconds`, "bad_argument");
  }
  if (value < 0) {
    warn(`the option '${option}' is negative and counts as 0${option === "wait" ? "; omit it to wait indefinitely" : ""}`);
  }
  return Math.max(0, Math.ceil(value));
}

/**
 * Returns the callback, or undefined with a warning if it is not a function.
 * @template Callback
 * @param {string} option
 * @param {Callback} value
 */
function callback(option, value) {
  if (value != null && typeof value !== "function") {
    warn(`the option '${option}' is ignored because it is not a function`);
    return undefined;
  }
  return value;
}

/**
 * Returns the key of a reservation. DEXLOCK_AS supplies the default, as it does for the dex-lock command.
 * @param {string} option
 * @param {unknown} key
 */
function keyOrDefault(option, key) {
  if (key != null && typeof key !== "string") {
    throw new TypeError(`${option} must be a string`);
  }
  return key ?? (process.env.DEXLOCK_AS || undefined);
}

/**
 * The agent checks the limits of values, and which options exclude each other. It would ignore a misspelled option.
 * @param {string} name
 * @param {import("./dexlock.d.cts").LockOptions} [all]
 */
function readOptions(name, all = {}) {
  if (all === null || typeof all === "string") {
    throw new TypeError("the options of a lock must be an object");
  }
  if (typeof all !== "object") {
    warn("the options of a lock are ignored because they are not an object");
  }
  const {signal, onWaiting, onWanted, waitingMax, reservationKey, recordOutcome, ...options} = all;
  if (options.once != null && typeof options.once !== "string") {
    throw new TypeError("once must be a string"); // JSON would turn a date into one.
  }
  /** @type {Record<string, unknown>} */
  const request = {
    do: "acquire",
    name,
    reservation_key: keyOrDefault("reservationKey", reservationKey),
    command: `${basename(process.argv[1] ?? "node")} (pid ${process.pid})`,
    listen: Boolean(onWanted),
    reports_exit: true,
  };
  for (const [option, value] of [...Object.entries(options), ["waitingMax", waitingMax]]) {
    const key = /** @type {string} */ (option);
    if (Object.hasOwn(TIMES, key)) {
      request[TIMES[key]] = wholeTime(key, value);
    } else if (!OTHERS.has(key) && key !== "waitingMax") {
      throw new DexLockError(`unknown lock option '${key}'; see dexlock.d.cts`, "bad_argument");
    } else if (typeof value === "function" || (typeof value === "number" && !Number.isFinite(value))) {
      if (key !== "waitingMax" || value !== Infinity) {
        warn(`the option '${key}' is ignored because it is ${typeof value === "function" ? "a function" : value}`);
      }
    } else {
      request[key === "waitingMax" ? "waiting_max" : key] = value;
    }
  }
  return {
    request,
    signal,
    job: {isOnce: typeof options.once === "string", recordsOutcome: Boolean(recordOutcome)},
    onWaiting: callback("onWaiting", onWaiting),
    onWanted: callback("onWanted", onWanted),
  };
}

module.exports = {callback, keyOrDefault, readOptions, warn, wholeTime};
