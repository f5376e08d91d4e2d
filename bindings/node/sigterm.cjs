// Delays the default action of SIGTERM in a container. The container ends with the program, and the kernel would kill
// the agent before it has released the locks.
//
// Our listener is installed only while there is no other, because libraries such as signal-exit count the listeners.
// It is removed once the locks have been unused for a while, because synchronous code delays a signal that has a listener.
"use strict";

const {clearInterval, setImmediate, setInterval} = require("node:timers");
const {isMainThread} = require("node:worker_threads");

const {monotonicTime} = require("./clock.cjs");
const {sharedByCopies} = require("./copies.cjs");

/** @typedef {{hasLocks: () => boolean, finish: () => void}} Holder */

const IDLE_PERIOD = 250; // ms

/** @type {Set<Holder>} */
const holders = new Set();
let isJustAdded = false; // Deno also passes a signal to a listener that is added while another one handles it.
let wasJustUsed = false;
/** @type {NodeJS.Timeout | undefined} */
let idleTimer;

function hasLocks() {
  return [...holders].some((holder) => holder.hasLocks());
}

function onSigterm() {
  if (process.listenerCount("SIGTERM") === 1 && !isJustAdded) {
    process.off("SIGTERM", onSigterm);
    holders.forEach((holder) => holder.finish());
    process.kill(process.pid, "SIGTERM");
  }
}

// A pending signal does not keep the event loop alive, so the program would exit with 0 without another iteration.
function receivePendingSignal() {
  setImmediate(() => {});
}

function stopListening() {
  clearInterval(idleTimer);
  process.off("SIGTERM", onSigterm).off("beforeExit", receivePendingSignal);
}

// Node.js drops a signal that is pending when its last listener is removed. The event loop receives signals between a
// timer and an immediate, so the listener is removed only if the immediate follows without delay.
function stopIfIdle() {
  if (!wasJustUsed && !hasLocks()) {
    const began = monotonicTime();
    setImmediate(() => !hasLocks() && monotonicTime() === began && stopListening());
  }
  wasJustUsed = false;
}

function update() {
  const count = process.listenerCount("SIGTERM");
  if (count > 1) {
    stopListening();
  } else if (count === 0 && hasLocks()) {
    stopListening();
    process.on("SIGTERM", onSigterm).once("beforeExit", receivePendingSignal);
    idleTimer = setInterval(stopIfIdle, IDLE_PERIOD).unref();
    isJustAdded = true;
    queueMicrotask(() => isJustAdded = false);
  }
}

/**
 * Calls `holder.finish()` before the process dies of a SIGTERM that the program does not handle. Call this for each request.
 * @param {Holder} holder
 */
function beforeSigterm(holder) {
  if (!isMainThread || process.pid === 1) { // Process 1 ignores a signal without a handler.
    return;
  }
  if (holders.size === 0) {
    process.on("newListener", (event) => event === "SIGTERM" && queueMicrotask(update));
    process.on("removeListener", (event, listener) => event === "SIGTERM" && listener !== onSigterm && update());
  }
  holders.add(holder);
  wasJustUsed = true;
  update();
}

module.exports = sharedByCopies("sigterm.1", {beforeSigterm});
