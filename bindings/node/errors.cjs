// The errors of the package, which dexlock.d.cts describes.
"use strict";

const {sharedByCopies} = require("./copies.cjs");

class DexLockError extends Error {
  /**
   * @param {string} message
   * @param {string} [code]
   */
  constructor(message, code = "io") {
    super(message);
    this.name = new.target.name;
    this.code = code;
  }
}

class Busy extends DexLockError {
  /** @param {string} message */
  constructor(message, code = "held_by_other") {
    super(message, code);
  }
}

class Lost extends DexLockError {
  /** @param {string} message */
  constructor(message, code = "lease_lost") {
    super(message, code);
  }
}

class LineFull extends Busy {}

class AlreadyDone extends DexLockError {}

class Superseded extends DexLockError {}

class NoMajority extends DexLockError {}

class OutcomeUnknown extends DexLockError {}

/** @type {Record<string, typeof DexLockError>} */
const KINDS = {
  held_by_other: Busy,
  line_full: LineFull,
  done_already: AlreadyDone,
  superseded: Superseded,
  lease_lost: Lost,
  no_quorum: NoMajority,
  store_busy: NoMajority,
  outcome_unknown: OutcomeUnknown,
};

/**
 * Returns an answer of the agent, or throws if it is a refusal.
 * @param {import("./agent.cjs").AgentEvent} event
 */
function checked(event) {
  if (event.event === "refused") {
    throw new (KINDS[event.error] ?? DexLockError)(event.text, event.error);
  }
  if (event.event === "ended") {
    throw new DexLockError(event.why);
  }
  return event;
}

const CLASSES = {AlreadyDone, Busy, DexLockError, LineFull, Lost, NoMajority, OutcomeUnknown, Superseded};

for (const [name, kind] of Object.entries(CLASSES)) {
  Object.defineProperty(kind, "name", {value: name}); // A minifier renames classes.
}

module.exports = sharedByCopies("errors.1", {...CLASSES, checked});
