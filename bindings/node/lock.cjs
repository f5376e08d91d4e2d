// One lock, from the request for it to its release. dexlock.d.cts describes the public members.
"use strict";

const {clearTimeout, setImmediate, setTimeout} = require("node:timers");

const {Agent, TIMER_MAX} = require("./agent.cjs");
const {hasOnlyServices, hasStoppedChild, markChildren} = require("./children.cjs");
const {pause, uptime} = require("./clock.cjs");
const {DexLockError, Lost, checked} = require("./errors.cjs");
const {whenExiting} = require("./exit.cjs");
const {SharedHold} = require("./nesting.cjs");
const {readOptions, warn} = require("./options.cjs");
const {beforeSigterm} = require("./sigterm.cjs");
const {hasWorkers} = require("./threads.cjs");

/** @typedef {import("./agent.cjs").AgentEvent} AgentEvent */
/** @typedef {import("./dexlock.d.cts").LockOptions} LockOptions */
/** @typedef {import("./dexlock.d.cts").Wanted} Wanted */

const BACKLOG_PAUSE = 50; // ms for the agent to write more events after a blocked event loop; at least CATCH_UP_PERIOD

// Node.js 18 and 20 define the symbol only in the main context, not in those of Jest.
/** @type {typeof Symbol.asyncDispose} */
const ASYNC_DISPOSE = Symbol.asyncDispose ?? /** @type {never} */ (Symbol.for("nodejs.asyncDispose"));

/** @param {unknown} why */
function warnUnrecorded(why) {
  warn(`the job's success may not have been recorded: ${why}`);
}

class Lock {
  /** @type {Set<Lock>} */
  static #unreleased = new Set();
  static #awaited = 0;

  token = 0;
  /** @type {Record<string, number>} */
  tokens = {};
  /** @type {import("./dexlock.d.cts").Predecessor | null} */
  previous = null;
  /** @type {Wanted | null} */
  wanted = null;

  #use;
  #agent;
  #id = 0;
  #deadline = 0;
  #whyOverdue = "";
  /** @type {NodeJS.Timeout | undefined} */
  #timer;
  #loss = new AbortController();
  /** @type {Promise<void> | undefined} */
  #released; // a promise, once release() was called
  #told = false; // the user knows of the loss
  #seenExpired = false; // The latest time that the work checked, the lease had expired.
  #job;
  #isJob;
  #jobDone = false;
  #wasInterrupted = () => false; // If the work was interrupted, its children may still be running.
  #childMark = 0;
  #onWanted;
  /** @type {InstanceType<typeof SharedHold> | undefined} */
  #sharedHold;
  /** @type {(value?: unknown) => void} */
  #handOver = () => {};
  #handedOver = new Promise((resolve) => {
    this.#handOver = resolve;
  });

  /**
   * @param {import("./agent.cjs").AgentUse} use
   * @param {string} name
   * @param {{isOnce: boolean, recordsOutcome: boolean}} job
   * @param {LockOptions["onWanted"]} onWanted
   */
  constructor(use, name, job, onWanted) {
    this.#use = use;
    this.#agent = use.agent;
    this.name = name;
    this.#job = job;
    this.#isJob = job.isOnce || job.recordsOutcome;
    this.#onWanted = onWanted;
  }

  /**
   * @param {import("./agent.cjs").UseAgent} useAgent
   * @param {string} name
   * @param {LockOptions | undefined} options
   * @param {boolean} hasBlock The work will run in runBlock().
   */
  static async acquire(useAgent, name, options, hasBlock) {
    const {request, signal, job, onWaiting, onWanted} = readOptions(name, options);
    signal?.throwIfAborted();
    whenExiting(Lock.#onExit);
    const lock = new Lock(useAgent(), name, job, onWanted);
    if (request.shared) {
      lock.#sharedHold = new SharedHold([name, request.also, request.any].flat());
      request.inside = lock.#sharedHold.inside || undefined;
      if (!hasBlock) {
        lock.#sharedHold.followCaller();
      }
    }
    let giveUp = () => {};
    let asked = 0;
    /** @type {Promise<AgentEvent>} */
    const answer = new Promise((resolve, reject) => {
      lock.#use.onClose = reject; // This has no effect once the lock has been granted.
      giveUp = () => reject(signal?.reason);
      signal?.addEventListener("abort", giveUp);
      asked = uptime();
      lock.#id = lock.#agent.ask(request, (event) => lock.#onEvent(event, resolve, onWaiting));
    });
    let isRefused = false;
    Lock.#awaited++;
    try {
      lock.#catchSigterm();
      const event = await lock.#agent.watch(answer, Number(request.wait_ms ?? Infinity));
      isRefused = event.event === "refused";
      checked(event);
      await lock.#agent.compareClocks(lock.#id, event, asked);
      signal?.throwIfAborted();
      lock.#watch();
    } catch (error) {
      if (!isRefused && lock.#id !== 0) {
        lock.#agent.cancel(lock.#id);
      }
      lock.#sharedHold?.end();
      lock.#use.end();
      throw error;
    } finally {
      Lock.#awaited--;
      signal?.removeEventListener("abort", giveUp);
    }
    lock.#childMark = markChildren();
    lock.#wasInterrupted = () => lock.signal.aborted || signal?.aborted || hasStoppedChild(lock.#childMark);
    Lock.#unreleased.add(lock);
    setImmediate(lock.#handOver); // This runs after the caller has received the lock.
    return lock;
  }

  /**
   * @template Result
   * @param {Lock} lock
   * @param {(lock: Lock) => Result} work
   */
  static runBlock(lock, work) {
    return lock.#sharedHold ? lock.#sharedHold.around(() => work(lock)) : work(lock);
  }

  /** @param {Lock} lock */
  static releaseAfterError(lock) {
    lock.#wasInterrupted = () => true;
    return lock.release();
  }

  /**
   * The agent decides what happens to the locks. Only the result of a job needs a release of its own.
   * @type {import("./exit.cjs").OnExit}
   */
  static #onExit = (code, isLast) => {
    for (const lock of Lock.#unreleased) {
      if (lock.#jobDone || (isLast && lock.#job.recordsOutcome && !hasWorkers())) {
        lock.#agent.notify({...lock.#releaseRequest(code & 255 || 1), unless_children: !lock.#jobDone});
      }
    }
    Agent.announceExit();
    if (isLast) {
      Lock.#holder.finish();
    }
  };

  /** @type {import("./sigterm.cjs").Holder} */
  static #holder = {
    hasLocks: () => Lock.#unreleased.size + Lock.#awaited > 0 || Agent.hasDeferredReleases(),
    finish() {
      const locks = [...Lock.#unreleased];
      // A worker thread may be doing the work of these locks, and it stops only with the process.
      const unfinished = locks.filter((lock) => !lock.#jobDone).map((lock) => lock.#agent);
      Agent.closeAndWait(locks.map((lock) => lock.#agent), unfinished.length > 0 && hasWorkers() ? unfinished : []);
    },
  };

  get signal() {
    return this.#loss.signal;
  }

  get held() {
    return this.remaining() > 0;
  }

  remaining() {
    // Synchronous work keeps the event loop from reading renewals and losses.
    while (!this.#isOver() && this.#agent.catchUp() && !this.#isOver() && this.#timeLeft() === 0) {
      pause(BACKLOG_PAUSE);
    }
    const left = this.#timeLeft();
    this.#seenExpired = left === 0;
    return left;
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
    const lost = this.signal.reason?.message ?? `the lock ${this.name} is lost: its lease has expired`;
    throw new Lost(left > 0 ? `the lease on the lock ${this.name} has only ${left} ms left` : lost);
  }

  release() {
    this.#released ??= this.#release();
    return this.#released;
  }

  async fenced() {
    await this.#agent.call({do: "fenced", lock: this.#id});
  }

  /** @param {string} value */
  async storeValue(value) {
    await this.#agent.call({do: "store_value", lock: this.#id, value});
  }

  /** @param {string} text */
  async answer(text) {
    await this.#agent.call({do: "answer", lock: this.#id, text});
  }

  /**
   * Work that has seen a loss may have stopped early, so it is not done. Otherwise the agent decides whether the lock is
   * still held, because the deadline that is known here is out of date after the event loop was blocked.
   */
  done() {
    if (this.#isJob && this.#seenExpired && !this.#released && this.#timeLeft() === 0) {
      this.#lose("its lease had expired when the job last checked, so the job is not recorded as done");
    }
    this.#jobDone = this.#isJob && !this.signal.aborted;
  }

  /** Does not report a loss that the block has already seen, because a combined error is hard to catch. */
  async [ASYNC_DISPOSE]() {
    const told = this.#told;
    await this.release().catch((error) => {
      if (!told) {
        throw error;
      }
    });
  }

  /** An agent that has just started reports only with its first event whether it runs in a container. */
  #catchSigterm() {
    if (this.#agent.isInContainer) {
      beforeSigterm(Lock.#holder);
    }
  }

  #isOver() {
    return this.#released !== undefined || this.signal.aborted;
  }

  #timeLeft() {
    return this.#isOver() ? 0 : Math.max(0, this.#deadline - this.#agent.now());
  }

  /**
   * @param {AgentEvent} event
   * @param {(event: AgentEvent) => void} settle
   * @param {LockOptions["onWaiting"]} onWaiting
   */
  #onEvent(event, settle, onWaiting) {
    switch (event.event) {
      case "waiting":
        this.#catchSigterm();
        queueMicrotask(() => onWaiting?.(event.why)); // what it throws must not stop the other events
        break;
      case "held":
        this.#catchSigterm();
        this.token = event.token;
        this.tokens = event.tokens;
        Object.assign(this.#sharedHold?.tokens ?? {}, event.tokens);
        this.previous = event.previous && {known: true, ...event.previous};
        this.#deadline = event.deadline_ms;
        settle(event);
        break;
      case "renewed":
        this.#deadline = event.deadline_ms;
        this.#whyOverdue = "";
        break;
      case "overdue":
        this.#whyOverdue = event.why;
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

  /** @param {Wanted} wanted */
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

  /** Reports the loss at the deadline, even if the agent is stopped. */
  #watch(delay = this.#timeLeft()) {
    // An immediate runs after the events that arrived while the event loop was blocked.
    const later = () => {
      const events = this.#agent.eventsReceived;
      setImmediate(() => this.#look(this.#agent.eventsReceived !== events));
    };
    this.#timer = setTimeout(later, Math.min(delay, TIMER_MAX)).unref();
  }

  /** @param {boolean} isCatchingUp */
  #look(isCatchingUp) {
    if (this.#isOver()) {
      return;
    }
    if (this.#timeLeft() > 0) {
      this.#watch();
    } else if (isCatchingUp) {
      this.#watch(BACKLOG_PAUSE);
    } else {
      this.#lose(this.#whyOverdue || "it was not renewed in time");
    }
  }

  /** @param {string} why */
  #lose(why) {
    clearTimeout(this.#timer);
    this.#agent.forget(this.#id);
    this.#loss.abort(new Lost(`the lock ${this.name} is lost: ${why}`));
  }

  /** @param {number} failureStatus */
  #releaseRequest(failureStatus) {
    /** @type {Record<string, unknown>} */
    const request = {do: "release", lock: this.#id, done: this.#jobDone && this.#job.isOnce};
    if (this.#job.recordsOutcome) {
      request.exit_status = this.#jobDone ? 0 : failureStatus;
    }
    if (this.#wasInterrupted()) {
      // Waiting for a service would keep the lock indefinitely. An expiry would lose the record of a finished job.
      if (!hasOnlyServices(this.#childMark)) {
        request.after_children = true;
      } else if (!this.#jobDone) {
        request.unless_children = true;
      }
    }
    return request;
  }

  async #release() {
    clearTimeout(this.#timer);
    this.#sharedHold?.end();
    let unconfirmed; // If the release is not confirmed, the lease expires by itself.
    try {
      await this.#agent.call(this.#releaseRequest(1), (late) => {
        if (this.#jobDone && late.event !== "released") {
          warnUnrecorded(late.text ?? late.why ?? "its lock was left to expire");
        }
      });
    } catch (error) {
      unconfirmed = error;
    }
    Lock.#unreleased.delete(this);
    this.#agent.forget(this.#id);
    this.#use.end();
    if (unconfirmed instanceof Lost) {
      this.#loss.abort(unconfirmed);
    }
    if (this.signal.aborted) {
      this.#told = true;
      throw new Lost(this.signal.reason.message);
    }
    if (unconfirmed && this.#jobDone) {
      if (this.#job.isOnce) {
        throw unconfirmed; // the job may be done once more
      }
      warnUnrecorded(unconfirmed);
    }
  }
}

module.exports = {ASYNC_DISPOSE, Lock};
