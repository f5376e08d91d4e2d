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
 * Returns the callback, which may be absent. Calling a generator function would not run its body.
 * @template Callback
 * @param {string} what
 * @param {Callback} value
 */
function callback(what, value) {
  if (value != null && (typeof value !== "function" || /Generator/.test(Object.prototype.toString.call(value)))) {
    throw new TypeError(`${what} must be a plain or async function`);
  }
  return value;
}

/**
 * Checks that the options of a call are an object, and that their `signal` can work.
 * @param {string} call
 * @param {unknown} options
 */
function checkOptions(call, options) {
  if (options === null || typeof options !== "object") {
    throw new TypeError(`the options of ${call} must be an object` +
      (typeof options === "function" ? "; to run a function under a lock, use withLock()" : ""));
  }
  const signal = Reflect.get(options, "signal");
  if (signal != null && typeof signal.throwIfAborted !== "function") {
    throw new TypeError("the option 'signal' must be an AbortSignal, such as controller.signal");
  }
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
 * The agent checks the limits of values, and which options exclude each other.
 * @param {string} name
 * @param {import("./dexlock.d.cts").LockOptions} [all]
 */
function readOptions(name, all = {}) {
  checkOptions("a lock", all);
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
        throw new DexLockError( // JSON would drop the value.
          `the option '${key}' cannot be ${typeof value === "function" ? "a function" : value}; see dexlock.d.cts`, "bad_argument");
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

module.exports = {callback, checkOptions, keyOrDefault, readOptions, warn, wholeTime};
