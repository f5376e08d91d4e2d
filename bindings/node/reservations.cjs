// Reservations keep a lock for one key. They are stored on the lock servers, so they outlive this process.
"use strict";

const {USUAL_ANSWER_TIME} = require("./agent.cjs");
const {DexLockError, OutcomeUnknown, checked} = require("./errors.cjs");
const {callback, checkOptions, keyOrDefault, wholeTime} = require("./options.cjs");
const {query} = require("./queries.cjs");

/** @typedef {import("./agent.cjs").AgentEvent} AgentEvent */
/** @typedef {import("./agent.cjs").UseAgent} UseAgent */
/** @typedef {import("./dexlock.d.cts").Reservation} Reservation */
/** @typedef {import("./dexlock.d.cts").ReserveOptions} ReserveOptions */

/**
 * @param {string} name
 * @param {Record<string, any>} fields
 * @returns {Reservation}
 */
function reservationOf(name, fields) {
  return {
    name,
    key: fields.key,
    who: fields.who,
    note: fields.note ?? "",
    since: new Date(fields.since_ms),
    until: fields.until_ms === null ? null : new Date(fields.until_ms),
    shared: fields.mode === "shared",
    permits: fields.permits ?? null,
    of: fields.of ?? null,
  };
}

/**
 * @param {string} name
 * @param {AgentEvent} answer
 * @returns {Reservation[]}
 */
function reservationsOf(name, answer) {
  return answer.reservations.map((/** @type {Record<string, any>} */ fields) => reservationOf(name, fields));
}

/** @param {unknown} given */
function requiredKey(given) {
  const key = keyOrDefault("key", given);
  if (key === undefined) {
    throw new DexLockError("a reservation needs a key; pass one or set DEXLOCK_AS", "bad_argument");
  }
  return key;
}

/**
 * Sends a request to make or end a reservation. Its effect would outlast an agent that fails before it replies.
 * After an abort, this still waits for the reply, which says whether the reservation was made.
 * @param {import("./agent.cjs").AgentUse} use
 * @param {Record<string, unknown>} request
 * @param {number} expected
 * @param {Pick<ReserveOptions, "signal" | "onWaiting">} options
 */
async function sendChange(use, request, expected, {signal, onWaiting}) {
  const asked = use.agent;
  /** @type {(event: AgentEvent) => void} */
  let settle = () => {};
  /** @type {Promise<AgentEvent>} */
  const answer = new Promise((resolve) => {
    settle = resolve;
  });
  const id = asked.ask(request, (event) =>
    event.event === "waiting" ? queueMicrotask(() => onWaiting?.(event.why)) : settle(event));
  const cancel = () => asked.notify({do: "cancel", request: id});
  /** @param {number} time */
  const watch = (time) => asked.watch(answer, time).catch((error) => {
    cancel();
    settle({event: "ended", why: error.message});
  });
  const giveUp = () => {
    cancel();
    watch(0);
  };
  signal?.addEventListener("abort", giveUp);
  use.onClose = request.do === "reserve" ? giveUp : undefined;
  watch(expected);
  const event = await answer;
  signal?.removeEventListener("abort", giveUp);
  asked.forget(id);
  if (event.event === "ended" && asked.process.pid !== undefined) {
    throw new OutcomeUnknown(
      `the reservation may or may not have been changed, and it is safe to repeat the call: ${event.why}`,
      "outcome_unknown");
  }
  if (event.error === "cancelled") {
    signal?.throwIfAborted();
  }
  return checked(event);
}

/**
 * @param {UseAgent} useAgent
 * @param {Record<string, unknown>} request
 * @param {number} expected
 * @param {Pick<ReserveOptions, "signal" | "onWaiting">} [options]
 */
function change(useAgent, request, expected, options = {}) {
  options.signal?.throwIfAborted();
  const use = useAgent();
  return sendChange(use, request, expected, options).finally(use.end);
}

/**
 * @param {UseAgent} useAgent
 * @param {string} name
 * @param {ReserveOptions} [options]
 */
async function reserve(useAgent, name, options = {}) {
  checkOptions("a reservation", options);
  const {key, duration, note, wait, shared, permits, of, any, signal, onWaiting, ...unknown} = options;
  const [misspelled] = Object.keys(unknown);
  if (misspelled !== undefined) {
    throw new DexLockError(`unknown reservation option '${misspelled}'; see dexlock.d.cts`, "bad_argument");
  }
  if ([permits, of].some((count) => count != null && !Number.isInteger(count))) { // JSON would turn NaN into null.
    throw new DexLockError("the options 'permits' and 'of' must be whole numbers", "bad_argument");
  }
  const request = {
    do: "reserve", name, key: requiredKey(key), note, shared, permits, of, any,
    duration_ms: duration === Infinity ? undefined : wholeTime("duration", duration),
    wait_ms: wholeTime("wait", wait),
  };
  const answer = await change(
    useAgent, request, request.wait_ms ?? Infinity, {signal, onWaiting: callback("onWaiting", onWaiting)});
  return reservationOf(answer.name, answer.reservation);
}

/**
 * @param {UseAgent} useAgent
 * @param {string} name
 * @param {string} [key]
 */
async function unreserve(useAgent, name, key) {
  const answer = await change(useAgent, {do: "unreserve", name, key: requiredKey(key)}, USUAL_ANSWER_TIME);
  return answer.reservations.length > 0;
}

/**
 * @param {UseAgent} useAgent
 * @param {string} name
 */
async function unreserveAll(useAgent, name) {
  return reservationsOf(name, await change(useAgent, {do: "unreserve", name, force: true}, USUAL_ANSWER_TIME));
}

/**
 * @param {UseAgent} useAgent
 * @param {string} name
 */
async function listReservations(useAgent, name) {
  return reservationsOf(name, await query(useAgent, {do: "list_reservations", name}));
}

module.exports = {listReservations, reservationOf, reserve, unreserve, unreserveAll};
