// Warns of environment variables that have changed since the default client's agent started. The agent keeps its
// environment, and starting another one would move the locks of programs that are already deployed.
"use strict";

const {warn} = require("./options.cjs");

const COMMON_VARIABLES = [
  "DEXLOCK_SERVERS", "DEXLOCK_CONF", "DEXLOCK_LOCAL", "DEXLOCK_STATE", "DEXLOCK_PROGRAM", "HOME", "XDG_CONFIG_HOME",
  "DEXLOCK_GROUP",
];

class StartVariables {
  #atStart = {...process.env};
  #unreported = new Set(COMMON_VARIABLES);

  /**
   * Adds the variables of the configured servers. Calls may have been made before the agent named them.
   * @param {string[]} names
   */
  watch(names) {
    for (const name of names) {
      this.#unreported.add(name);
    }
    this.warnOfChanges();
  }

  warnOfChanges() {
    for (const name of this.#unreported) {
      if (process.env[name] !== this.#atStart[name]) {
        this.#unreported.delete(name);
        warn(`${name} has changed since this program's first call to dexlock, and the change is ignored; the program ` +
          "keeps its earlier locks and credentials, so a program with the new value may hold the same locks; set the " +
          "variable before the first call, or pass the new value to a dexlock.Client");
      }
    }
  }
}

module.exports = {StartVariables};
