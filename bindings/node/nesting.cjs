// Finds the shared locks that the calling code already holds. A nested request must not wait behind a writer that is
// waiting for one of them, so the agent lets it pass the queue.
//
// This decides only the order of the queue. A nested request gets its own lease, and never shares that of the outer hold.
"use strict";

const {AsyncLocalStorage} = require("node:async_hooks");

const {sharedByCopies} = require("./copies.cjs");

/** @type {AsyncLocalStorage<SharedHold[]>} */
const enclosingHolds = new AsyncLocalStorage();
/** @type {Set<SharedHold>} */
const unfinished = new Set();

// This limits the cost of each request in a context that holds thousands of shared locks.
const HOLDS_HERE_MAX = 64;

function holdsHere() {
  return (enclosingHolds.getStore() ?? []).filter((hold) => unfinished.has(hold)).slice(-HOLDS_HERE_MAX);
}

/** A shared lock, from its request until end(). */
class SharedHold {
  /** @type {Record<string, number>} */
  tokens = {};
  /** This has the tokens of the enclosing holds, in the form of DEXLOCK_TOKENS. */
  inside;

  /** @param {unknown[]} names These are the requested locks. */
  constructor(names) {
    const outer = holdsHere().flatMap((hold) => Object.entries(hold.tokens));
    this.inside = outer.filter(([name]) => names.includes(name)).map((pair) => pair.join("=")).join(" ");
    unfinished.add(this);
  }

  /**
   * Makes the requests of `work` nested in this hold.
   * @template Result
   * @param {() => Result} work
   */
  around(work) {
    return enclosingHolds.run([...holdsHere(), this], work);
  }

  /**
   * Makes the caller's later requests nested in this hold. That also reaches a loop which has started the caller without
   * awaiting it. Such a loop could pass a writer forever, so a hold that is itself nested does not count.
   */
  followCaller() {
    if (this.inside === "") {
      enclosingHolds.enterWith([...holdsHere(), this]);
    }
  }

  end() {
    if (unfinished.delete(this) && unfinished.size === 0) {
      enclosingHolds.disable(); // Tracking the context slows down every promise.
    }
  }
}

module.exports = sharedByCopies("nesting.1", {SharedHold});
