// Validates the options of a Client, and translates them into the environment of its agent.
// A value may contain a password, so no message quotes one.
"use strict";

const {existsSync} = require("node:fs");

const {DexLockError} = require("./errors.cjs");

/** @typedef {{env: NodeJS.ProcessEnv, cwd: string | undefined}} Settings */

const OPTION_OF_VARIABLE = new Map([
  ["DEXLOCK_SERVERS", "servers"], ["DEXLOCK_CONF", "configDir"], ["DEXLOCK_LOCAL", "local"], ["DEXLOCK_STATE", "stateDir"],
  ["DEXLOCK_GROUP", "group"], ["DEXLOCK_AGENT_LOCK_SCHEMA", "lockSchema"],
]);
const OPTIONS = [...OPTION_OF_VARIABLE.values(), "env"];

/** @param {string} why */
function badOptions(why) {
  return new DexLockError(`cannot create a dexlock.Client: ${why}`, "bad_config");
}

/**
 * @param {string} what
 * @param {unknown} value
 */
function requiredText(what, value) {
  // A template turns a missing setting into "undefined", which would be a valid name for an SSH host.
  if (value == null || (typeof value === "string" && ["", "undefined", "null"].includes(value.trim()))) {
    throw badOptions(`${what} is empty or undefined; check the setting that supplies it`);
  }
  if (typeof value !== "string" || value.includes("\0")) {
    throw badOptions(`${what} must be a string without NUL characters`);
  }
  return value;
}

/**
 * @param {string} option
 * @param {unknown} value
 */
function directory(option, value) {
  const path = requiredText(`the option '${option}'`, value);
  if (path.includes("://")) { // Messages quote paths, so they could show its password.
    throw badOptions(`the option '${option}' must be a directory; pass a URL as 'servers'`);
  }
  // path.resolve() would drop `link/..`, and so name another directory than the command does.
  return path.startsWith("/") ? path : `${process.cwd()}/${path}`;
}

/** @param {unknown} servers */
function serverList(servers) {
  const text = Array.isArray(servers) ?
    Array.from(servers, (one) => requiredText("an element of 'servers'", one)).join(" ") : servers;
  return requiredText("the option 'servers'", text);
}

/**
 * Returns the group of AWS variables that is replaced as a whole, or undefined for any other variable.
 * @param {string} name
 */
function awsGroup(name) {
  return /^(DEXLOCK_)?AWS_/.test(name) ? /REGION$|CA_BUNDLE$/.exec(name)?.[0] ?? "credentials" : undefined;
}

/**
 * Returns a copy of this process's environment with the given variables, and without its choice of locks.
 * @param {unknown} given
 */
function environmentWith(given = {}) {
  if (given === null || typeof given !== "object" || Symbol.iterator in given) {
    throw badOptions("the option 'env' must be a plain object, such as {PGPASSFILE: '/run/secrets/pgpass'}");
  }
  const replaced = Object.keys(given).map(awsGroup).filter(Boolean);
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) =>
    !/^DEXLOCK_(SERVERS|CONF|LOCAL|GROUP|AGENT_GROUP|AGENT_LOCK_SCHEMA)$/.test(name) && !replaced.includes(awsGroup(name))));
  for (const [name, value] of Object.entries(given)) {
    if (!/^[^=\0]+$/.test(name)) {
      throw badOptions("a name in 'env' is empty or contains '=' or NUL; write {NAME: value}");
    }
    if (OPTION_OF_VARIABLE.has(name)) {
      throw badOptions(`'env' must not contain ${name}; use the option '${OPTION_OF_VARIABLE.get(name)}'`);
    }
    if (name === "DEXLOCK_AS") {
      throw badOptions("'env' must not contain DEXLOCK_AS; pass 'reservationKey' to each lock");
    }
    if (typeof value !== "string" || value.includes("\0")) {
      throw badOptions(`${name} in 'env' must be a string without NUL characters; check the setting that supplies it`);
    }
    env[name] = value;
    if (name.startsWith("AWS_")) {
      env[`DEXLOCK_${name}`] ??= value; // Incomplete keys then fail, instead of leading to the host's own role.
    }
  }
  return env;
}

function currentDirectory() {
  try {
    return process.cwd();
  } catch {
    return undefined; // The directory has been removed.
  }
}

/**
 * @param {unknown} given
 * @returns {Settings}
 */
function readSettings(given) {
  if (given instanceof URL) {
    throw badOptions("the servers must be a string; pass url.href instead of the URL object");
  }
  /** @type {Record<string, unknown>} */
  const options = typeof given === "string" || Array.isArray(given) ? {servers: given} : {...Object(given)};
  const misspelled = Object.keys(options).find((option) => !OPTIONS.includes(option));
  if (misspelled !== undefined) {
    throw badOptions(`unknown option '${misspelled}'; the options are ${OPTIONS.join(", ")}`);
  }
  const env = environmentWith(options.env);
  env.DEXLOCK_AGENT_CLIENT = "1"; // The choice of servers is deliberate, and does not apply to the user's commands.
  if ("servers" in options) {
    env.DEXLOCK_SERVERS = serverList(options.servers);
  }
  if ("configDir" in options) {
    env.DEXLOCK_CONF = directory("configDir", options.configDir);
    if (!existsSync(`${env.DEXLOCK_CONF}/.`)) {
      throw badOptions("'configDir' is not a directory that this user can reach; pass the one that has lock_servers");
    }
  }
  if ("stateDir" in options) {
    env.DEXLOCK_STATE = directory("stateDir", options.stateDir);
  }
  if ("group" in options) {
    env.DEXLOCK_AGENT_GROUP = requiredText("the option 'group'", options.group);
  }
  if ("lockSchema" in options) {
    env.DEXLOCK_AGENT_LOCK_SCHEMA = requiredText("the option 'lockSchema'", options.lockSchema);
  }
  const {local = false} = options;
  if (typeof local !== "boolean") {
    throw badOptions("the option 'local' must be true or false");
  }
  if (local === ("servers" in options || "configDir" in options)) {
    throw badOptions(local ? "'local' cannot be combined with 'servers' or 'configDir'; remove one of them" :
      "no lock servers were given; pass {servers} or {configDir}, or {local: true} for locks on this machine only");
  }
  if (local) {
    env.DEXLOCK_LOCAL = "1";
  }
  return {env, cwd: currentDirectory()};
}

/**
 * Returns the directory that the agent must change to, so that relative paths in a URL or a variable keep their meaning.
 * @param {Settings} settings
 */
function startDirectory({cwd}) {
  if (cwd === currentDirectory()) {
    return undefined;
  }
  return cwd !== undefined && existsSync(`${cwd}/.`) ? cwd : "/";
}

module.exports = {readSettings, startDirectory};
