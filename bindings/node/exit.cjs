// Tells a normal exit from a crash, so that the locks can be released before the process is gone.
"use strict";

/**
 * `isLast` is false if another exit listener may still work under a lock.
 * @typedef {(code: number, isLast: boolean) => void} OnExit
 */

/** @type {OnExit | undefined} */
let onNormalExit;
let hasCrashed = false;

/** @param {number} code */
function exitListener(code) {
  if (!hasCrashed) {
    onNormalExit?.(code, process.listeners("exit").at(-1) === exitListener);
  }
}

function moveLast() {
  if (process.listeners("exit").at(-1) !== exitListener) {
    process.off("exit", exitListener).on("exit", exitListener);
  }
}

/**
 * Calls `handler` when the process or the worker thread exits, unless an uncaught exception is the reason.
 * @param {OnExit} handler
 */
function whenExiting(handler) {
  if (onNormalExit === undefined) {
    process.on("exit", exitListener);
    process.on("newListener", (event) => event === "exit" && queueMicrotask(moveLast));
    process.on("uncaughtExceptionMonitor", () => {
      hasCrashed = process.listenerCount("uncaughtException") === 0 && !process.hasUncaughtExceptionCaptureCallback();
    });
  }
  onNormalExit = handler;
}

module.exports = {whenExiting};
