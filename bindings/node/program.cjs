// Chooses the dex-lock program to run. docs/install.md describes the rules.
//
// A program reads the `conf` directory of its own installation, so another program may use other lock servers. The
// package therefore prefers an installed program to its own, and never replaces one that has its own configuration.
"use strict";

const {spawnSync} = require("node:child_process");
const fs = require("node:fs");
const os = require("node:os");
const {dirname, join, resolve} = require("node:path");

const {PLATFORM, findBundled} = require("./bundled.cjs");
const {DexLockError} = require("./errors.cjs");

const PROTOCOL = 1;
const PROBE_LIMIT = 30_000; // ms
const COMMAND_NOT_FOUND = 127;
const CONFIGURATION_FILES = ["lock_servers", "remote_path", "sshopt", "options"];
const LAUNCHER_START = "#!/bin/sh\n# dex-lock launcher";
const USUAL_PROGRAM = "/usr/local/bin/dex-lock"; // cron leaves this directory out of PATH.
const STARTS_MAX = 5;

/**
 * The agent ignores the signals that are sent to a whole service, but one of them can kill it while it starts.
 * @param {string | null} signal
 */
function isServiceSignal(signal) {
  return /^SIG(HUP|INT|QUIT|TERM|USR1|USR2|ALRM)$/.test(signal ?? "");
}

/** @param {unknown} error */
function codeOf(error) {
  return /** @type {NodeJS.ErrnoException} */ (error).code;
}

/**
 * @param {NodeJS.ProcessEnv} env
 * @returns {{path: string, env: NodeJS.ProcessEnv}}
 */
function chooseProgram(env) {
  const bundled = env.DEXLOCK_PROGRAM ? undefined : findBundled();
  if (bundled === undefined) {
    return {path: env.DEXLOCK_PROGRAM || "dex-lock", env};
  }
  const passedOver = [];
  const onPath = (env.PATH ?? "/usr/bin:/bin").split(":").map((directory) => resolve(directory, "dex-lock"));
  for (const path of onPath.filter(isProgram)) {
    passedOver.push(path);
    const start = startOf(path);
    const isCompatible = start === LAUNCHER_START ? null : probe(path, env);
    if (isCompatible) {
      return {path, env};
    }
    if (isCompatible === false) {
      if (start.startsWith("#!")) {
        requireExplicitServers(
          `${path} is a script that does not start a compatible agent, and it may select its own lock servers`,
          "the configuration directory", env);
      }
      break;
    }
  }
  for (const path of [...passedOver, USUAL_PROGRAM].filter((one) => fs.existsSync(one))) {
    const directory = join(dirname(dirname(fs.realpathSync(path))), "conf");
    if (CONFIGURATION_FILES.some((name) => mayExist(join(directory, name)))) {
      requireExplicitServers(`${path} has its own configuration, which ${bundled} would not read`, directory, env);
    }
  }
  return {path: bundled, env: environmentWithHome(env)};
}

/**
 * @param {string} path
 * @param {unknown} error
 * @param {NodeJS.ProcessEnv} [env]
 */
function cannotRun(path, error, env = {}) {
  const code = codeOf(error);
  let advice = "";
  if (code === "EMFILE" || code === "ENFILE") {
    advice = "; too many files are open";
  } else if (env.DEXLOCK_PROGRAM) {
    advice = "; correct or unset DEXLOCK_PROGRAM";
  } else if (path === "dex-lock" && code === "ENOENT") {
    advice = `; it is not on PATH, and this package includes no program for ${PLATFORM}. To install it, run ` +
      "`npm install FILE` with the npm package for this machine from a dex-lock release, or run " +
      "`./quickstart && sudo cmake --install build/quickstart` in the dex-lock sources. A bundled " +
      "application needs node_modules/dexlock/bundled next to it, so add that to outputFileTracingIncludes in Next.js. " +
      "If the program is elsewhere, set DEXLOCK_PROGRAM to its path";
  }
  return `cannot run ${path}: ${code}${advice}`;
}

/** @param {string} path */
function isProgram(path) {
  try {
    fs.accessSync(path, fs.constants.X_OK);
    return fs.statSync(path).isFile();
  } catch {
    return false;
  }
}

/** @param {string} path */
function startOf(path) {
  const start = Buffer.alloc(LAUNCHER_START.length);
  let file;
  try {
    file = fs.openSync(path, "r");
    return start.toString("latin1", 0, fs.readSync(file, start));
  } catch (error) {
    if (codeOf(error) === "EACCES") {
      return ""; // Only a compiled program can run without being readable.
    }
    throw new DexLockError(cannotRun(path, error));
  } finally {
    if (file !== undefined) {
      fs.closeSync(file);
    }
  }
}

/**
 * Returns whether the program's agent uses our protocol, or null for a pyenv-style shim without a program.
 * @param {string} path
 * @param {NodeJS.ProcessEnv} env
 * @returns {boolean | null}
 */
function probe(path, env, attempt = 1) {
  const {error, signal, status, stdout} = spawnSync(path, ["agent"], {
    stdio: ["ignore", "pipe", "ignore"],
    env: {...env, DEXLOCK_CONF: ""}, // With an empty DEXLOCK_CONF, the agent contacts no server.
    encoding: "utf8",
    timeout: PROBE_LIMIT,
    killSignal: "SIGKILL",
  });
  if (error) {
    throw new DexLockError(codeOf(error) !== "ETIMEDOUT" ? cannotRun(path, error) :
      `${path} agent did not exit within ${PROBE_LIMIT / 1000} s of a test run; repair that program, or set ` +
      "DEXLOCK_PROGRAM to another one");
  }
  if (isServiceSignal(signal) && attempt < STARTS_MAX) {
    return probe(path, env, attempt + 1);
  }
  try {
    const hello = JSON.parse(stdout.split("\n")[0]);
    return hello.event === "hello" && hello.protocol === PROTOCOL;
  } catch {
    return status === COMMAND_NOT_FOUND && path.endsWith("/shims/dex-lock") ? null : false;
  }
}

/** @param {string} path */
function mayExist(path) {
  try {
    fs.lstatSync(path);
    return true;
  } catch (error) {
    return codeOf(error) !== "ENOENT" && codeOf(error) !== "ENOTDIR";
  }
}

/**
 * @param {string} why
 * @param {string} directory
 * @param {NodeJS.ProcessEnv} env
 */
function requireExplicitServers(why, directory, env) {
  const {DEXLOCK_CONF: conf, DEXLOCK_LOCAL: local} = env;
  if (conf === undefined && (!local || local === "0")) {
    const setting = env === process.env ? "DEXLOCK_CONF" : "the client's configDir";
    throw new DexLockError(
      `cannot choose a dex-lock program without risking a change of lock servers: ${why}; set ${setting} to ` +
      `${directory}, or set DEXLOCK_PROGRAM to the program to use`, "bad_config");
  }
}

/**
 * A static program cannot look up an LDAP user, so without HOME it would miss that user's configuration.
 * @param {NodeJS.ProcessEnv} env
 */
function environmentWithHome(env) {
  try {
    return env.HOME?.startsWith("/") ? env : {...env, HOME: os.userInfo().homedir};
  } catch {
    return env; // The user has no account.
  }
}

module.exports = {PROTOCOL, STARTS_MAX, cannotRun, chooseProgram, isServiceSignal};
