// Notices child processes that the program has tried to stop, for example with a `signal` or a `timeout`. The call that
// has started such a child can fail long before the child and its descendants have ended. Node.js 18 lacks the channel.
"use strict";

const {channel} = require("node:diagnostics_channel");

/** @typedef {import("node:child_process").ChildProcess} ChildProcess */

const newChildren = channel("child_process");
/** @type {Map<ChildProcess, number>} */
const running = new Map(); // The children are numbered in the order of their start.
let started = 0;
let lastStopped = 0; // This is the highest number of a child that has exited after a kill().
let isWatching = false;

/** @param {unknown} message */
function onChild(message) {
  const child = /** @type {{process: ChildProcess}} */ (message).process;
  const number = ++started;
  child.once("spawn", () => running.set(child, number)).once("exit", () => {
    running.delete(child);
    lastStopped = Math.max(lastStopped, child.killed ? number : 0);
  });
}

/** Returns a function that reports whether the program has tried to stop a child that it started after this call. */
function watchChildren() {
  if (!isWatching) {
    isWatching = true;
    newChildren.subscribe(onChild);
  }
  const before = started;
  return () => started > before &&
    (lastStopped > before || [...running].some(([child, number]) => number > before && child.killed));
}

module.exports = {watchChildren};
