// The errors of the package, which dexlock.d.cts describes.
"use strict";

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

// Version 0.2.0 threw a plain DexLockError in these two cases, and programs may compare its name.
class NoMajority extends DexLockError {
  name = "DexLockError";
}

class OutcomeUnknown extends DexLockError {
  name = "DexLockError";
}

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

// Older agents refuse these requests, which stand for the given features.
const NEWER_REQUESTS = new Map([
  ["acquire_ordered", "order needs"],
  ["acquire_extended", "reservationKey (or DEXLOCK_AS), latest and recordOutcome need"],
  ["inspect", "inspect() needs"],
  ["last_job", "lastJob() needs"],
  ["reserve", "reservations need"],
  ["unreserve", "reservations need"],
  ["list_reservations", "reservations need"],
]);

/**
 * Returns an answer of the agent, or throws if it is a refusal.
 * @param {import("./agent.cjs").AgentEvent} event
 */
function checked(event) {
  if (event.event === "refused") {
    const unknown = /^line \d+: (?:no request is called|unknown request) "(\w+)"$/.exec(event.text);
    const feature = NEWER_REQUESTS.get(unknown?.[1] ?? "");
    const version = unknown?.[1] === "inspect" ? "0.7.0" : "0.2.0";
    const text = feature ? `${feature} a dex-lock program newer than ${version}; upgrade it` : event.text;
    throw new (KINDS[event.error] ?? DexLockError)(text, event.error);
  }
  if (event.event === "ended") {
    throw new DexLockError(event.why);
  }
  return event;
}

module.exports = {AlreadyDone, Busy, DexLockError, LineFull, Lost, NoMajority, OutcomeUnknown, Superseded, checked};
