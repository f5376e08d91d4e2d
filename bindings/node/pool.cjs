// The agents of all clients except the default one. Clients with equal settings share an agent.
//
// An agent is ended only while it has no lock and no request, and the next request starts another one. A client that is
// never closed therefore leaves nothing behind.
"use strict";

const {clearTimeout, setTimeout} = require("node:timers");

const {Agent} = require("./agent.cjs");

const IDLE_TIME = 60_000; // ms
const IDLE_AGENTS_MAX = 16;

/** @type {Map<string, SharedAgent>} */
const bySettings = new Map();
/** @type {Map<SharedAgent, NodeJS.Timeout>} */
const idle = new Map(); // The agent that has been idle the longest comes first.

class SharedAgent {
  #key;
  #uses = 0;
  /** @type {Promise<void> | undefined} */
  #exit;

  /**
   * @param {string} key
   * @param {Agent} agent
   */
  constructor(key, agent) {
    this.#key = key;
    this.agent = agent;
  }

  /** @param {import("./settings.cjs").Settings} settings */
  static of(settings) {
    const key = JSON.stringify(settings);
    let shared = bySettings.get(key);
    if (shared === undefined || shared.agent.ended) {
      shared = new SharedAgent(key, new Agent(settings));
      bySettings.set(key, shared);
    }
    return shared;
  }

  beginUse() {
    this.#uses++;
    this.#leaveIdle();
  }

  endUse() {
    if (--this.#uses === 0) {
      idle.set(this, setTimeout(() => this.endIfIdle(), IDLE_TIME).unref());
      if (idle.size > IDLE_AGENTS_MAX) {
        const [oldest] = idle.keys();
        oldest.endIfIdle();
      }
    }
  }

  /** Returns a promise of the agent's exit, or undefined if the agent is in use. */
  endIfIdle() {
    if (idle.has(this)) {
      this.#leaveIdle();
      if (bySettings.get(this.#key) === this) {
        bySettings.delete(this.#key);
      }
      this.#exit = this.agent.retire();
    }
    return this.#exit;
  }

  #leaveIdle() {
    clearTimeout(idle.get(this));
    idle.delete(this);
  }
}

module.exports = {SharedAgent};
