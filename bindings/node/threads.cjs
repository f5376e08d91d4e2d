// Finds out whether the program has a worker thread, which keeps running while this thread is blocked.
"use strict";

const {sharedByCopies} = require("./copies.cjs");

// Node.js can be built without the inspector, and Deno would ask the user for permission to use it.
const inspector = process.features.inspector && !process.versions.deno ? require("node:inspector") : undefined;

/** @type {Set<import("node:worker_threads").Worker>} */
const workers = new Set();

/** @param {import("node:worker_threads").Worker} worker */
function onWorker(worker) {
  workers.add(worker.once("exit", () => workers.delete(worker)));
}

/** The inspector also knows the threads that are older than this package. A session opens no port. */
function inspectorSeesWorker() {
  let isFound = false;
  try {
    const session = inspector && new inspector.Session();
    session?.connect();
    session?.on("NodeWorker.attachedToWorker", () => isFound = true);
    session?.post("NodeWorker.enable", {waitForDebuggerOnStart: false}, () => {});
    session?.disconnect();
  } catch {
    // The permission model forbids sessions.
  }
  return isFound;
}

function hasWorkers() {
  return workers.size > 0 || inspectorSeesWorker();
}

module.exports = sharedByCopies("threads.1", {hasWorkers});

if (module.exports.hasWorkers === hasWorkers) {
  process.on("worker", onWorker);
}
