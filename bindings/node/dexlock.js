/**
 * Locks that hold on many hosts at once: dex-lock from Node.js. What is for users is described in dexlock.d.ts.
 *
 *     await using lock = await dexlock.lock("deploy", {wait: 600_000});
 */

import {basename} from "node:path";

import {AlreadyDone, Busy, DexLockError, LineFull, Lost, Superseded, agent, checked} from "./agent.js";

export {AlreadyDone, Busy, DexLockError, LineFull, Lost, Superseded};

const TIMER_MAX = 2 ** 31 - 1; // ms
const TIMES = {wait: "wait_ms", timeout: "timeout_ms", stopTimeout: "stop_timeout_ms"};
const OTHERS = new Set(["shared", "permits", "of", "also", "any", "fifo", "fences", "once", "replace", "replaceable",
  "order"]);

class Lock {
  #agent = agent();
  #id;
  #deadline = 0;
  #timer;
  #loss = new AbortController();
  #released; // a promise, once release() was called
  #told = false; // the user knows of the loss
  #isJob;
  #jobDone = false;
  #onWanted;
  #handOver;
  #handedOver = new Promise((resolve) => {
    this.#handOver = resolve;
  });

  constructor(name, isJob, onWanted) {
    this.name = name;
    this.wanted = null;
    this.#isJob = isJob;
    this.#onWanted = onWanted;
  }

  static async acquire(name, {signal, onWaiting, onWanted, waitingMax, ...options} = {}) {
    // An agent that is too old for `order` refuses this request instead of ignoring the number.
    const verb = options.order == null ? "acquire" : "acquire_ordered";
    const request = {do: verb, name, command: whoAsks(), waiting_max: waitingMax, listen: Boolean(onWanted),
      ...keysOf(options)};
    signal?.throwIfAborted();
    if (options.once != null && typeof options.once !== "string") {
      throw new TypeError("once must be a text"); // JSON would make one of a date
    }
    const lock = new Lock(name, typeof options.once === "string", onWanted);
    let giveUp;
    const answer = new Promise((resolve, reject) => {
      giveUp = () => reject(signal.reason);
      lock.#id = lock.#agent.ask(request, (event) => lock.#onEvent(event, resolve, onWaiting));
    });
    signal?.addEventListener("abort", giveUp);
    try {
      checked(await answer);
      await lock.#agent.compareClocks(lock.#id);
      signal?.throwIfAborted();
    } catch (error) {
      if (signal?.aborted) {
        lock.#agent.cancel(lock.#id);
      } else if (error.message.includes('"acquire_ordered"')) {
        throw new DexLockError("order needs a dex-lock program newer than 0.2.0; upgrade it", "bad_argument");
      }
      throw error;
    } finally {
      signal?.removeEventListener("abort", giveUp);
    }
    lock.#watch();
    setImmediate(lock.#handOver); // comes after whoever awaits the lock
    return lock;
  }

  get signal() {
    return this.#loss.signal;
  }

  get held() {
    return this.remaining() > 0;
  }

  remaining() {
    return this.#released || this.signal.aborted ? 0 : Math.max(0, this.#deadline - this.#agent.now());
  }

  check(need = 0) {
    const left = this.remaining();
    if (left > 0 && left >= need) {
      return;
    }
    if (this.#released) {
      throw new Lost(`the lock is not held: ${this.name} was released`);
    }
    this.#told = true;
    const lost = this.signal.reason?.message ?? `the lock ${this.name} is lost: its lease is over`;
    throw new Lost(left > 0 ? `only ${left} ms are left of the lock ${this.name}` : lost);
  }

  release() {
    this.#released ??= this.#release();
    return this.#released;
  }

  async fenced() {
    await this.#agent.call({do: "fenced", lock: this.#id});
  }

  async storeValue(value) {
    await this.#agent.call({do: "store_value", lock: this.#id, value});
  }

  async answer(text) {
    await this.#agent.call({do: "answer", lock: this.#id, text});
  }

  /** Work that has seen the loss of its lock may have ended early: that is not done. */
  done() {
    this.#jobDone = this.#isJob && this.held;
  }

  /** Says nothing of a loss that the block has heard of: two errors in one are hard to catch. */
  async [Symbol.asyncDispose]() {
    const told = this.#told;
    await this.release().catch((error) => {
      if (!told) {
        throw error;
      }
    });
  }

  #onEvent(event, settle, onWaiting) {
    switch (event.event) {
      case "waiting":
        queueMicrotask(() => onWaiting?.(event.why)); // what it throws must not stop the other events
        break;
      case "held":
        this.token = event.token;
        this.tokens = event.tokens;
        this.previous = event.previous;
        this.#deadline = event.deadline_ms;
        settle(event);
        break;
      case "renewed":
        this.#deadline = event.deadline_ms;
        break;
      case "refused":
        this.#agent.forget(this.#id);
        settle(event);
        break;
      case "wanted":
        this.#hear({who: event.who, message: event.message, replace: event.replace});
        break;
      case "lost":
      case "ended": // the agent
        settle(event);
        this.#lose(event.why);
    }
  }

  async #hear(wanted) {
    this.wanted = wanted;
    await this.#handedOver;
    try {
      await this.#onWanted?.(wanted);
    } catch (error) {
      if (!(error instanceof DexLockError)) { // an answer that comes too late must not end the program
        throw error;
      }
    }
  }

  /** A lease ends in time also if the agent is stopped. */
  #watch() {
    // Immediates come after what the agent has told while this program was busy.
    const later = () => setImmediate(() => this.#look());
    this.#timer = setTimeout(later, Math.min(this.remaining(), TIMER_MAX)).unref();
  }

  #look() {
    if (this.remaining() > 0) {
      this.#watch();
    } else if (!this.#released) {
      this.#lose("it was not renewed in time");
    }
  }

  #lose(why) {
    clearTimeout(this.#timer);
    this.#agent.forget(this.#id);
    this.#loss.abort(new Lost(`the lock ${this.name} is lost: ${why}`));
  }

  async #release() {
    clearTimeout(this.#timer);
    let unconfirmed; // then its lease runs out, and nobody here can do more
    try {
      const {warning} = await this.#agent.call({do: "release", lock: this.#id, done: this.#jobDone});
      if (warning) {
        process.emitWarning(warning, "DexLockWarning");
      }
    } catch (error) {
      unconfirmed = error;
    }
    this.#agent.forget(this.#id);
    if (this.signal.aborted) {
      this.#told = true;
      throw new Lost(this.signal.reason.message);
    }
    if (unconfirmed && this.#jobDone) {
      throw unconfirmed; // the job may be done once more
    }
  }
}

export const lock = (name, options) => Lock.acquire(name, options);

export async function withLock(name, options, work) {
  let held;
  try {
    held = await lock(name, options);
  } catch (error) {
    if (error instanceof AlreadyDone) {
      return undefined;
    }
    throw error;
  }
  let result;
  try {
    result = await work(held);
    held.done();
  } catch (error) {
    await held.release().catch(() => {}); // the first error says more
    throw error;
  }
  await held.release();
  return result;
}

export async function readValue(name) {
  const {value, token, by_holder: byHolder} = await agent().call({do: "read_value", name});
  return value === null ? null : {value, token, byHolder};
}

export async function* observe(name, {signal} = {}) {
  signal?.throwIfAborted();
  const asked = agent();
  const events = [];
  let wake = () => {};
  const id = asked.ask({do: "observe", name}, (event) => {
    events.push(event);
    wake();
  });
  const giveUp = () => wake();
  signal?.addEventListener("abort", giveUp);
  try {
    while (true) {
      signal?.throwIfAborted();
      if (events.length === 0) {
        await new Promise((resolve) => {
          wake = resolve;
        });
      } else {
        const {value, token} = checked(events.shift());
        yield value === null ? null : {value, token};
      }
    }
  } finally {
    signal?.removeEventListener("abort", giveUp);
    asked.cancel(id);
  }
}

/** What people read who ask who holds the lock. */
function whoAsks() {
  return `${basename(process.argv[1] ?? "node")} (pid ${process.pid})`;
}

/** The options as the agent calls them. It would ignore one that is misspelt. */
function keysOf(options) {
  const keys = {};
  for (const [option, value] of Object.entries(options)) {
    if (OTHERS.has(option)) {
      keys[option] = value;
    } else if (Object.hasOwn(TIMES, option)) {
      keys[TIMES[option]] = wholeTime(option, value);
    } else {
      throw new DexLockError(`a lock has no option '${option}'; see dexlock.d.ts`, "bad_argument");
    }
  }
  return keys;
}

/** In whole milliseconds. What JSON cannot tell would count as left out. */
function wholeTime(option, value) {
  if (value === undefined || (option === "wait" && value === Infinity)) {
    return undefined;
  }
  if (!Number.isFinite(value)) {
    throw new DexLockError(`the option '${option}' is ${value}; give a number of milliseconds`, "bad_argument");
  }
  return Math.max(0, Math.ceil(value));
}
