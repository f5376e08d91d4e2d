// Distinguishes a normal exit from a crash, so that the locks can be released before the process is gone.
"use strict";

const {sharedByCopies} = require("./copies.cjs");

/**
 * `isLast` is false if another exit listener may still work under a lock.
 * @typedef {(code: number, isLast: boolean) => void} OnExit
 */

/** @type {Set<OnExit>} */
const handlers = new Set();
let hasCrashed = false;
let hasJustMoved = false;

function isLast() {
  return process.listeners("exit").at(-1) === exitListener;
}

/** @param {number} code */
function exitListener(code) {
  if (!hasCrashed) {
    handlers.forEach((handler) => handler(code, isLast()));
  }
}

// A listener that moves behind ours in response keeps that place. Otherwise, the two would take turns indefinitely.
function moveLast() {
  if (!isLast()) {
    hasJustMoved = true;
    process.off("exit", exitListener).on("exit", exitListener);
    queueMicrotask(() => hasJustMoved = false);
  }
}

/**
 * Calls `handler` when the process or the worker thread exits, unless an uncaught exception is the reason.
 * @param {OnExit} handler
 */
function whenExiting(handler) {
  if (handlers.size === 0) {
    process.on("exit", exitListener);
    process.on("newListener", (event) => event === "exit" && !hasJustMoved && queueMicrotask(moveLast));
    process.on("uncaughtExceptionMonitor", () => {
      hasCrashed = process.listenerCount("uncaughtException") === 0 && !process.hasUncaughtExceptionCaptureCallback();
    });
  }
  handlers.add(handler);
}

module.exports = sharedByCopies("exit.1", {whenExiting});
