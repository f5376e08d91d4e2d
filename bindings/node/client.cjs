// A client has every operation on one set of locks. dexlock.d.cts describes the public members.
"use strict";

const {USUAL_ANSWER_TIME, agent} = require("./agent.cjs");
const {AlreadyDone, DexLockError} = require("./errors.cjs");
const {inspect} = require("./inspection.cjs");
const {ASYNC_DISPOSE, Lock} = require("./lock.cjs");
const {callback} = require("./options.cjs");
const {SharedAgent} = require("./pool.cjs");
const {lastJob, observe, readValue} = require("./queries.cjs");
const {listReservations, reserve, unreserve, unreserveAll} = require("./reservations.cjs");
const {readSettings} = require("./settings.cjs");

/** @typedef {import("./agent.cjs").AgentUse} AgentUse */
/** @typedef {import("./dexlock.d.cts").LockOptions} LockOptions */

const FROM_ENVIRONMENT = Symbol("the default client");

// All state is private, so that printing a client cannot show a password.
class Client {
  #settings;
  /** @type {SharedAgent | undefined} */
  #shared;
  /** @type {Set<AgentUse>} */
  #uses = new Set();
  /** @type {(value?: unknown) => void} */
  #onUnused = () => {};
  /** @type {Promise<void> | undefined} */
  #closed;

  /** @param {unknown} options */
  constructor(options) {
    this.#settings = options === FROM_ENVIRONMENT ? undefined : readSettings(options);
  }

  /**
   * @param {string} name
   * @param {LockOptions} [options]
   */
  lock(name, options) {
    return Lock.acquire(this.#useAgent, name, options, false);
  }

  /**
   * @template Result
   * @param {string} name
   * @param {LockOptions | ((lock: Lock) => Result | PromiseLike<Result>) | undefined} options
   * @param {(lock: Lock) => Result | PromiseLike<Result>} [work]
   * @returns {Promise<Result | undefined>}
   */
  async withLock(name, options, work) {
    if (typeof options === "function" && work === undefined) {
      return this.withLock(name, {}, options);
    }
    if (typeof options === "function" || typeof work !== "function") {
      throw new TypeError("the last argument of withLock(name, [options,] work) must be a function");
    }
    callback("the last argument of withLock()", work);
    /** @type {Lock} */
    let held;
    try {
      held = await Lock.acquire(this.#useAgent, name, options, true);
    } catch (error) {
      if (error instanceof AlreadyDone) {
        return undefined;
      }
      throw error;
    }
    let result;
    try {
      result = await Lock.runBlock(held, work);
      held.done();
    } catch (error) {
      await Lock.releaseAfterError(held).catch(() => {}); // The first error says more.
      // Node.js wraps a signal's reason in an AbortError.
      const {name: kind, cause} = Object(error);
      throw kind === "AbortError" && held.signal.aborted && cause === held.signal.reason ? cause : error;
    }
    await held.release();
    return result;
  }

  /** @param {string} name */
  inspect(name) {
    return inspect(this.#useAgent, name);
  }

  /** @param {string} name */
  readValue(name) {
    return readValue(this.#useAgent, name);
  }

  /** @param {string} name */
  lastJob(name) {
    return lastJob(this.#useAgent, name);
  }

  /**
   * @param {string} name
   * @param {{signal?: AbortSignal}} [options]
   */
  observe(name, options) {
    return observe(this.#useAgent, name, options);
  }

  /**
   * @param {string} name
   * @param {import("./dexlock.d.cts").ReserveOptions} [options]
   */
  reserve(name, options) {
    return reserve(this.#useAgent, name, options);
  }

  /**
   * @param {string} name
   * @param {string} [key]
   */
  unreserve(name, key) {
    return unreserve(this.#useAgent, name, key);
  }

  /** @param {string} name */
  unreserveAll(name) {
    return unreserveAll(this.#useAgent, name);
  }

  /** @param {string} name */
  listReservations(name) {
    return listReservations(this.#useAgent, name);
  }

  close() {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  [ASYNC_DISPOSE]() {
    return this.close();
  }

  async #close() {
    for (const use of this.#uses) {
      use.onClose?.(new DexLockError("the request was canceled, because its dexlock.Client was closed", "cancelled"));
    }
    if (this.#uses.size > 0) {
      await new Promise((resolve) => {
        this.#onUnused = resolve;
      });
    }
    const exit = this.#shared?.endIfIdle();
    if (exit) {
      await this.#shared?.agent.watch(exit, USUAL_ANSWER_TIME);
    }
  }

  /** @returns {AgentUse} */
  #useAgent = () => {
    if (this.#settings === undefined) {
      return {agent: agent(), end() {}};
    }
    if (this.#closed) {
      throw new DexLockError("this dexlock.Client is closed and accepts no new requests; create another one", "bad_argument");
    }
    if (this.#shared === undefined || this.#shared.agent.ended) {
      this.#shared = SharedAgent.of(this.#settings);
    }
    const shared = this.#shared;
    const use = {
      agent: shared.agent,
      end: () => {
        if (this.#uses.delete(use)) {
          shared.endUse();
        }
        if (this.#uses.size === 0) {
          this.#onUnused();
        }
      },
    };
    shared.beginUse();
    this.#uses.add(use);
    return use;
  };
}

module.exports = {Client, defaultClient: new Client(FROM_ENVIRONMENT)};
