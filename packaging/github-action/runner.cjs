// The interface to GitHub's runner. All output goes through this file, so that no text can become a workflow command.
"use strict";

const fs = require("node:fs");
const os = require("node:os");
const path = require("node:path");

/** @param {string} name */
function input(name) {
  return (process.env[`INPUT_${name.toUpperCase()}`] ?? "").trim();
}

/** @param {string} name */
function variable(name) {
  const value = process.env[name];
  if (!value) throw new Error(`${name} is not set; run this program as a step of a GitHub Actions job`);
  return value;
}

/**
 * @param {"GITHUB_ENV" | "GITHUB_OUTPUT" | "GITHUB_PATH" | "GITHUB_STATE"} file
 * @param {string} line This must not contain text from an input or a server.
 */
function publish(file, line) {
  fs.appendFileSync(variable(file), line + os.EOL);
}

/** Creates a directory that only this user can read. The runner removes it after the job. */
function privateDirectory() {
  return fs.mkdtempSync(path.join(variable("RUNNER_TEMP"), "dex-lock-"));
}

/**
 * The runner recognizes a command by "::" after leading white space, or by "##[" anywhere in a line.
 * @param {string} text
 */
function plainLine(text) {
  return text.replace(/\p{Cc}/gu, " ").replace(/^(\s*):(?=:)/, "$1: ").replaceAll("##[", "## [");
}

/** @param {string} text */
function log(text) {
  console.log(plainLine(text));
}

/**
 * @param {"error" | "warning"} level
 * @param {string} text
 */
function annotate(level, text) {
  console.log(`::${level}::${plainLine(text).replaceAll("%", "%25")}`);
}

/** @param {() => Promise<void>} step */
function runStep(step) {
  step().catch((error) => {
    annotate("error", error.message);
    process.exitCode = 1;
  });
}

module.exports = {annotate, input, log, privateDirectory, publish, runStep, variable};
