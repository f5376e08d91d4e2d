// The process `dex-lock agent`, which holds the locks of a client. docs/reference/agent.md describes its protocol.
"use strict";

const {spawn} = require("node:child_process");
const {clearTimeout, setTimeout} = require("node:timers");
const {isMainThread} = require("node:worker_threads");

const {monotonicTime, pause, requireSameClock, uptime} = require("./clock.cjs");
const {DexLockError, checked} = require("./errors.cjs");
const {AgentOutput} = require("./output.cjs");
const {PROTOCOL, STARTS_MAX, cannotRun, chooseProgram, isServiceSignal} = require("./program.cjs");
const {startDirectory} = require("./settings.cjs");
const {StartVariables} = require("./variables.cjs");

/** @typedef {{event: string} & Record<string, any>} AgentEvent */
/** @typedef {(event: AgentEvent) => void} OnEvent */
/** @typedef {import("node:net").Socket} Socket */

/**
 * A request or a lock keeps its agent running until it calls end(). `onClose` is called if its client is closed before.
 * @typedef {{agent: Agent, end: () => void, onClose?: (error: Error) => void}} AgentUse
 * @typedef {() => AgentUse} UseAgent
 */

const LINE_MAX = 65536; // bytes
const TIMER_MAX = 2 ** 31 - 1; // ms
const USUAL_ANSWER_TIME = 5000; // ms
const PING_PERIOD = 250; // ms
const SILENT_PERIODS_MAX = 12;
const CATCH_UP_PERIOD = 40; // ms
const QUICK_GRANT = 10; // ms; this is one step of uptime()
const EXIT_LIMIT = 2000; // ms
const EXIT_POLL = 2; // ms

/** @param {unknown} version */
function isRecentEnough(version) {
  const [major, minor] = String(version).split(".").map(Number);
  return major > 0 || minor >= 9;
}

/** When the agent exits, every request that is still open receives an event called `ended`. */
class Agent {
  /** @type {Set<Agent>} */
  static #all = new Set();

  ended = false;
  eventsReceived = 0;
  isInContainer = false;
  process;
  variables;
  #onExit = () => {};
  /** @type {Promise<void>} */
  #exit = new Promise((resolve) => {
    this.#onExit = resolve;
  });
  /** @type {AgentEvent | undefined} */
  #refusal; // This is the answer to every request if the agent is too old.
  /** @type {Socket | null | undefined} */
  #input;
  /** @type {Socket | null | undefined} */
  #output;
  /** @type {AgentOutput | undefined} */
  #reader;
  /** @type {string[] | undefined} */
  #unsent = []; // Requests wait for `hello`, because an old agent ignores settings and could act on other locks.
  /** @type {number | undefined} */
  #pid;
  /** @type {Map<number, OnEvent>} */
  #told = new Map(); // This maps the ID of each open request to its callback.
  #lines = 0; // written to it: a request has the number of its line
  /** @type {Map<number, OnEvent>} */
  #deferred = new Map(); // These releases wait for child processes. They do not keep the event loop alive.
  #caughtUpAt = 0;
  #ahead = Infinity; // The agent's clock is at most this far ahead of uptime().
  #pingedAt = -1; // This many events had been received at the latest ping.
  #whyEnded = "dex-lock agent has exited: see its messages on stderr; if there are none, check DEXLOCK_PROGRAM and PATH";

  /** @param {import("./settings.cjs").Settings} [settings] The default client has none, and uses the environment. */
  constructor(settings) {
    this.variables = settings ? undefined : new StartVariables();
    // Bun's pipes to a child cannot be detached from the event loop, so a program would never exit.
    if (process.versions.bun !== undefined) {
      throw new DexLockError(
        "the package dexlock does not support Bun; use Node.js or Deno, or start the program with dex-lock run");
    }
    this.process = this.#start(chooseProgram(settings?.env ?? process.env), settings && startDirectory(settings), 1);
    Agent.#all.add(this);
    this.#exit.then(() => Agent.#all.delete(this));
    if (!isMainThread) {
      process.off("beforeExit", Agent.#reapAll).once("beforeExit", Agent.#reapAll);
    }
  }

  /**
   * @param {ReturnType<typeof chooseProgram>} program
   * @param {string | undefined} cwd
   * @param {number} attempt
   */
  #start(program, cwd, attempt) {
    // Nothing reaps the child of a worker thread that has exited, so such an agent detaches itself. That does not help
    // in the first process of a container, which inherits all orphans.
    const detaches = !isMainThread && process.pid !== 1;
    const env = {...program.env, ...detaches && {DEXLOCK_AGENT_DETACH: "1"}};
    /** @type {import("node:child_process").ChildProcess} */
    let child;
    try {
      uptime();
      // The agent gets a session of its own, so that a terminal's signals do not reach it.
      child = spawn(program.path, ["agent"], {stdio: ["pipe", "pipe", "inherit"], detached: true, env, cwd});
    } catch (error) {
      throw error instanceof DexLockError ? error : new DexLockError(cannotRun(program.path, error, env));
    }
    child.on("error", (error) => {
      this.#end(cannotRun(program.path, error, env));
      this.#onExit();
    });
    child.on("close", (_, signal) => {
      if (this.#unsent && !this.ended && isServiceSignal(signal) && attempt < STARTS_MAX) {
        try {
          this.process = this.#start({...program, env}, cwd, attempt + 1);
          return;
        } catch (error) {
          this.#whyEnded = /** @type {Error} */ (error).message;
        }
      }
      this.close();
      this.#end();
      this.#onExit();
    });
    this.#input = /** @type {Socket | undefined} */ (child.stdin); // There is none if too many files are open.
    this.#output = /** @type {Socket | undefined} */ (child.stdout);
    if (detaches) {
      Object.assign(child, {stdin: null}); // Node.js would close it when the direct child exits.
    }
    this.#input?.on("error", () => {}).unref(); // The end of the output reports that the agent has exited.
    this.#output?.on("close", () => this.#unsent || this.#onOutputEnd());
    this.#reader = this.#output && new AgentOutput(this.#output, (line) => this.#onLine(line));
    if (this.#told.size === 0) {
      child.unref();
      this.#output?.unref();
    }
    return child;
  }

  /**
   * Sends a request and returns its ID. `told` receives the request's events until forget() is called.
   * @param {Record<string, unknown>} request
   * @param {OnEvent} told
   */
  ask(request, told) {
    const id = this.#lines + 1;
    const line = `${JSON.stringify({id, ...request, warn_local: true})}\n`;
    if (Buffer.byteLength(line) > LINE_MAX) {
      throw new DexLockError(
        `the request is too long for dex-lock agent: ${Buffer.byteLength(line)} bytes`, "bad_argument");
    }
    this.#lines = id;
    if (this.ended) {
      Promise.resolve().then(() => told(this.#endEvent()));
    } else {
      this.#told.set(id, told);
      this.#output?.ref(); // An open request keeps the event loop alive.
      if (this.#unsent) {
        this.process.ref(); // Its exit decides whether it is started again.
        this.#unsent.push(line);
      } else {
        this.#input?.write(line);
      }
    }
    return id;
  }

  /**
   * Sends a request and ignores the answer.
   * @param {Record<string, unknown>} request
   */
  notify(request) {
    this.forget(this.ask(request, () => {}));
  }

  /** @param {number} id */
  forget(id) {
    this.#told.delete(id);
    if (this.#told.size === 0) {
      this.#output?.unref();
      if (this.#unsent) {
        this.process.unref();
      }
    }
  }

  /**
   * Waits for `answer`, and rejects if the agent stays silent after `expected` milliseconds.
   *
   * The agent enforces time limits itself, and it may exceed one to take over from a dead holder. The silence is
   * counted in periods instead of time, because the event loop may have been blocked.
   * @template Answer
   * @param {Promise<Answer>} answer
   * @param {number} expected
   * @returns {Promise<Answer>}
   */
  watch(answer, expected) {
    return new Promise((resolve, reject) => {
      let events = -1;
      let silentPeriods = 0;
      const check = () => {
        silentPeriods = events === this.eventsReceived ? silentPeriods + 1 : 0;
        events = this.eventsReceived;
        if (silentPeriods >= SILENT_PERIODS_MAX) {
          reject(new DexLockError(
            "dex-lock agent does not respond; check whether that process is stopped or starved of CPU"));
          return;
        }
        this.#ping();
        timer = setTimeout(check, PING_PERIOD);
      };
      let timer = expected <= TIMER_MAX ? setTimeout(check, Math.max(expected, PING_PERIOD)) : undefined;
      answer.then(resolve, reject).finally(() => clearTimeout(timer));
    });
  }

  /**
   * Returns the answer to a request, and throws its refusal. A release that waits for children continues in the background.
   * @param {Record<string, unknown>} request
   * @param {OnEvent} onLateAnswer receives the answer to such a release
   */
  async call(request, onLateAnswer = () => {}) {
    let id = 0;
    /** @type {Promise<AgentEvent>} */
    const answer = new Promise((resolve) => {
      id = this.ask(request, (event) => {
        if (event.event === "waiting") {
          this.#deferred.set(id, onLateAnswer);
        }
        resolve(event);
      });
    });
    try {
      return checked(await this.watch(answer, USUAL_ANSWER_TIME));
    } finally {
      this.forget(id);
    }
  }

  /**
   * Cancels a request, and releases its lock if that has already been granted.
   * @param {number} id
   */
  cancel(id) {
    this.forget(id);
    this.notify({do: "cancel", request: id});
  }

  /**
   * Call this with a held lock before now(). In some containers, /proc/uptime shows the container's age.
   * @param {number} lock
   * @param {AgentEvent} grant If it has arrived quickly, it saves a request for the agent's time.
   * @param {number} asked the value of uptime() before the request for the lock
   */
  async compareClocks(lock, grant, asked) {
    const now = uptime();
    const isRecent = this.#ahead !== Infinity && now - asked <= QUICK_GRANT;
    this.#caughtUpAt = monotonicTime(); // The answer comes after all earlier events.
    asked = isRecent ? asked : now;
    const {remaining_ms: left, deadline_ms: deadline} = isRecent ? grant : await this.call({do: "remaining", lock});
    if (deadline !== null) {
      requireSameClock(asked, deadline - left);
      this.#ahead = Math.min(this.#ahead, deadline - left + 1 - asked); // 1: both are rounded down
    }
  }

  /** By the clock of the agent's deadlines, never too early. */
  now() {
    return uptime() + 10 + this.#ahead;
  }

  /** Handles the events that the event loop has not read yet, and returns false if there were none. */
  catchUp() {
    const now = monotonicTime();
    if (now - this.#caughtUpAt < CATCH_UP_PERIOD) {
      return false;
    }
    this.#caughtUpAt = now;
    const hasRead = this.#reader?.readNow() ?? false;
    if (this.#reader?.hasEnded) {
      this.#onOutputEnd();
    }
    return hasRead;
  }

  /** Makes the agent exit. It releases the locks whose work has ended. */
  close() {
    this.#input?.destroy();
  }

  /** Ends an agent that has no locks, and returns a promise of its exit. Deferred releases finish in the background. */
  retire() {
    if (this.ended) {
      return Promise.resolve();
    }
    this.ended = true;
    this.#whyEnded = "the lock was released, and its dex-lock agent has exited; acquire the lock again";
    if (this.#deferred.size > 0) {
      return Promise.resolve();
    }
    this.close();
    return this.#exit;
  }

  /** Notifies every agent of this thread that the program is exiting normally. */
  static announceExit() {
    for (const one of Agent.#all) {
      one.notify({do: "exiting"});
    }
  }

  static hasDeferredReleases() {
    return [...Agent.#all].some((one) => one.#deferred.size > 0);
  }

  /**
   * Blocks until the agents with locks or requests have finished. The kernel would kill them if a container ends.
   * @param {Agent[]} withLocks
   * @param {Agent[]} spared These stay open, so they act only after the program has ended.
   */
  static closeAndWait(withLocks, spared) {
    const agents = [...Agent.#all].filter((one) =>
      !spared.includes(one) && (withLocks.includes(one) || one.#told.size + one.#deferred.size > 0));
    agents.forEach((one) => one.close());
    const isAtWork = (/** @type {Agent} */ one) => !one.#unsent && !one.#reader?.skipToEnd();
    for (let waited = 0; waited < EXIT_LIMIT && agents.some(isAtWork); waited += EXIT_POLL) {
      pause(EXIT_POLL);
    }
  }

  /** Keeps a worker thread alive until its children have exited. */
  static #reapAll() {
    for (const one of Agent.#all) {
      if (one.#told.size === 0) {
        one.retire();
        one.process.ref();
      }
    }
  }

  #ping() {
    if (this.#pingedAt !== this.eventsReceived) {
      this.#pingedAt = this.eventsReceived;
      this.notify({do: "remaining", lock: 0}); // The agent refuses this immediately.
    }
  }

  #onOutputEnd() {
    this.close();
    this.#end();
  }

  /** @param {string} line */
  #onLine(line) {
    let event;
    try {
      event = JSON.parse(line);
    } catch {
      this.#kill(`dex-lock agent printed a line that is not JSON: ${line.slice(0, 80)}`);
      return;
    }
    this.#onEvent(event);
  }

  /** @param {AgentEvent} event */
  #onEvent(event) {
    this.eventsReceived++;
    if (event.event === "hello") {
      this.#pid = event.pid;
      this.process.unref();
      if (event.protocol !== PROTOCOL) {
        this.#kill(`dex-lock agent uses protocol ${event.protocol}, not ${PROTOCOL}; upgrade dex-lock or this package`);
      } else if (!isRecentEnough(event.version)) {
        this.#refuse(`${this.process.spawnfile} has version ${event.version ?? "unknown"}, but this package needs 0.9.0 ` +
          "or later; upgrade that program as docs/upgrading.md describes");
      } else {
        this.#input?.write(this.#unsent?.join("") ?? "");
        this.#unsent = undefined;
        this.isInContainer = event.in_container;
        this.variables?.watch(event.variables ?? []);
      }
    } else if (event.event === "renewed") {
      for (const [lock, deadline] of event.deadlines) {
        this.#told.get(lock)?.({event: "renewed", deadline_ms: deadline});
      }
    } else if (this.#deferred.has(event.id)) {
      this.#deferred.get(event.id)?.(event);
      this.#deferred.delete(event.id);
      if (this.ended && this.#deferred.size === 0) {
        this.close();
      }
    } else {
      this.#told.get(event.id ?? event.lock ?? event.line)?.(event); // The refusal of an unparsable line has no ID.
    }
  }

  /** @param {string} text */
  #refuse(text) {
    this.#refusal = {event: "refused", error: "bad_config", text};
    this.#kill(text);
  }

  /**
   * Work may still be running, so the leases must expire. Closing the input would release them.
   * @param {string} why
   */
  #kill(why) {
    this.process.kill("SIGKILL");
    if (this.#pid !== undefined && this.#pid !== this.process.pid && !this.ended) {
      try {
        process.kill(this.#pid, "SIGKILL"); // The agent has detached itself.
      } catch {
        // It has already exited.
      }
    }
    this.#output?.unref();
    this.#end(why);
  }

  #end(why = this.#whyEnded) {
    this.ended = true;
    this.#whyEnded = why;
    const all = [...this.#told.values(), ...this.#deferred.values()];
    this.#told.clear();
    this.#deferred.clear();
    for (const told of all) {
      told(this.#endEvent());
    }
  }

  #endEvent() {
    return this.#refusal ?? {event: "ended", why: this.#whyEnded};
  }
}

/** @type {Agent | undefined} */
let current;

/** Returns the agent of this thread's default client, and starts one if necessary. */
function agent() {
  if (current === undefined || current.ended) {
    current = new Agent();
  } else {
    current.variables?.check();
  }
  return current;
}

module.exports = {Agent, TIMER_MAX, USUAL_ANSWER_TIME, agent};
