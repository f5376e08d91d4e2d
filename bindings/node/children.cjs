// Classifies the child processes that start while a lock is held. Node.js 18 lacks the channel that reports them.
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
  running.set(child, number);
  queueMicrotask(() => child.pid ?? running.delete(child)); // It could not be started.
  child.once("exit", () => {
    running.delete(child);
    lastStopped = Math.max(lastStopped, child.killed ? number : 0);
  });
}

/** Returns the mark for the children that start after this call. */
function markChildren() {
  if (!isWatching) {
    isWatching = true;
    newChildren.subscribe(onChild);
  }
  return started;
}

/** @param {number} mark */
function runningSince(mark) {
  return started === mark ? [] : [...running].filter(([child, number]) => number > mark && child.pid).map(([child]) => child);
}

/**
 * Returns true if the program has tried to stop a child, for example with a `signal` or a `timeout`. The call that has
 * started such a child can fail long before the child and its descendants have ended.
 * @param {number} mark
 */
function hasStoppedChild(mark) {
  return lastStopped > mark || runningSince(mark).some((child) => child.killed);
}

/**
 * Only a detached child has a process group with its own ID. The signal 0 has no effect.
 * @param {ChildProcess} child
 */
function isDetached(child) {
  try {
    return process.kill(-Number(child.pid), 0);
  } catch {
    return false;
  }
}

/** Node.js reports this only for all children together. */
function areAllUnreferenced() {
  return !process.versions.deno && !Reflect.get(process, "getActiveResourcesInfo")().includes("ProcessWrap");
}

/**
 * Returns true if children are running, and all of them may be permanent. Such a child has an IPC channel, or does not
 * keep the event loop alive.
 * @param {number} mark
 */
function hasOnlyServices(mark) {
  const children = runningSince(mark).filter((child) => !isDetached(child));
  return children.length > 0 && !hasStoppedChild(mark) &&
    (children.every((child) => child.connected) || areAllUnreferenced());
}

module.exports = {hasOnlyServices, hasStoppedChild, markChildren};
