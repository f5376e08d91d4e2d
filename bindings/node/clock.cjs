// The clock that leases are checked against. It must keep running while the machine sleeps.
"use strict";

const {openSync, readSync} = require("node:fs");

const {DexLockError} = require("./errors.cjs");

const SAME_CLOCK_TOLERANCE = 1000; // ms

const {platform} = process;
const nanoseconds = process.hrtime.bigint; // Fake timers replace the property later.

/** @type {number | undefined} */
let uptimeFile; // It stays open, because a holder must be able to read the clock when no descriptor is left.
const uptimeText = Buffer.alloc(64);

/** @param {string} why */
function unusableClock(why) {
  return new DexLockError(
    `this package cannot hold locks on ${platform}, because ${why}; start your program with \`dex-lock run\` instead`,
    "bad_config");
}

function openUptime() {
  try {
    return openSync("/proc/uptime", "r");
  } catch (error) {
    const code = /** @type {NodeJS.ErrnoException} */ (error).code;
    if (code !== "ENOENT" && code !== "EACCES" && code !== "EPERM") {
      throw error;
    }
    throw new DexLockError(
      `this package cannot hold locks, because it cannot read the clock in /proc/uptime (${code}); ` +
      "set ProcSubset=all in the systemd unit, or start your program with `dex-lock run` instead", "bad_config");
  }
}

/** Returns milliseconds. This is cheaper than uptime(), but may stop while the machine sleeps. */
function monotonicTime() {
  return Number(nanoseconds() / 1_000_000n);
}

/** Returns the milliseconds since boot, rounded down by at most 10. */
function uptime() {
  if (platform === "darwin") {
    return monotonicTime(); // There, libuv reads mach_continuous_time(), as the agent does.
  }
  if (platform !== "linux") {
    throw unusableClock("it has no clock there that counts the time during which the machine sleeps");
  }
  // On Linux, Node's own clocks stop during a suspend.
  uptimeFile ??= openUptime();
  const length = readSync(uptimeFile, uptimeText, 0, uptimeText.length, 0);
  return Math.round(Number.parseFloat(uptimeText.toString("latin1", 0, length)) * 1000);
}

/**
 * Node.js does not promise which clock it reads on macOS, so this throws unless that clock agrees with the agent's.
 * @param {number} asked the value of uptime() before the agent read its clock
 * @param {number} agentTime
 */
function requireSameClock(asked, agentTime) {
  if (platform === "darwin" &&
      (agentTime < asked - SAME_CLOCK_TOLERANCE || agentTime > uptime() + SAME_CLOCK_TOLERANCE)) {
    throw unusableClock("process.hrtime differs from the clock of dex-lock agent, and may stop during sleep");
  }
}

/**
 * Blocks the thread.
 * @param {number} time in milliseconds
 */
function pause(time) {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, time);
}

module.exports = {monotonicTime, pause, requireSameClock, uptime};
