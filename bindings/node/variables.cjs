// Notices environment variables that have changed since the default client's agent started. The agent keeps its
// environment, and starting another one would move the locks of programs that are already deployed.
"use strict";

const {DexLockError} = require("./errors.cjs");
const {warn} = require("./options.cjs");

// These variables exist only to select the locks. The others can have further uses in a program, so a change only warns.
const SELECTING_VARIABLES = ["DEXLOCK_SERVERS", "DEXLOCK_CONF", "DEXLOCK_LOCAL", "DEXLOCK_GROUP"];
const COMMON_VARIABLES = ["DEXLOCK_STATE", "DEXLOCK_PROGRAM", "HOME", "XDG_CONFIG_HOME"];
const REMEDY = "set the variable before the first call, or pass the new value to a dexlock.Client";

class StartVariables {
  #atStart = {...process.env};
  #unreported = new Set(COMMON_VARIABLES);
  #selecting = ["", "0"].includes(process.env.DEXLOCK_LOCAL ?? "") ? SELECTING_VARIABLES : [...SELECTING_VARIABLES, "DEXLOCK_STATE"];

  /** Throws if the environment now selects other locks than the agent uses. */
  check() {
    const changed = this.#selecting.find((name) => process.env[name] !== this.#atStart[name]);
    if (changed !== undefined) {
      throw new DexLockError(`${changed} has changed since this program's first call to dexlock, so the default client ` +
        `would use other locks than it selects; ${REMEDY}`, "bad_config");
    }
    this.#warnOfChanges();
  }

  /**
   * Adds the variables of the configured servers. Calls may have been made before the agent named them.
   * @param {string[]} names
   */
  watch(names) {
    for (const name of names) {
      this.#unreported.add(name);
    }
    this.#warnOfChanges();
  }

  #warnOfChanges() {
    for (const name of this.#unreported) {
      if (process.env[name] !== this.#atStart[name]) {
        this.#unreported.delete(name);
        warn(`${name} has changed since this program's first call to dexlock, and the change is ignored; the program ` +
          `keeps its earlier locks and credentials; ${REMEDY}`);
      }
    }
  }
}

module.exports = {StartVariables};
