// Puts the program of a release archive on PATH. Nothing is unpacked until the checksum has matched.
"use strict";

const {spawnSync} = require("node:child_process");
const {createHash} = require("node:crypto");
const fs = require("node:fs");
const path = require("node:path");
const {setTimeout: sleep} = require("node:timers/promises");
const {checkVersion} = require("./program.cjs");
const {log, privateDirectory, publish} = require("./runner.cjs");
const {RETRY_MS} = require("./timing.cjs");

const DOWNLOAD_LIMIT_MS = 300_000;
const DOWNLOAD_ATTEMPTS = 5;

/**
 * Uses curl if a proxy is configured, because fetch ignores the variables for proxies.
 * @param {string} url
 * @returns {Promise<{status: number, body: Buffer}>}
 */
async function get(url) {
  if (Object.entries(process.env).some(([name, value]) => value && /^(https?|all)_proxy$/i.test(name))) {
    const args = ["-sSL", "--globoff", "--write-out", "%{http_code}", "--url", url];
    const curl = spawnSync("curl", args, {timeout: DOWNLOAD_LIMIT_MS, maxBuffer: Infinity});
    if (curl.status === 0) return {status: Number(curl.stdout.subarray(-3)), body: curl.stdout.subarray(0, -3)};
    if (curl.pid) throw new Error(String(curl.stderr).trim() || "curl has timed out");
    log("curl is not installed, so the download does not use the proxy");
  }
  const response = await fetch(url, {signal: AbortSignal.timeout(DOWNLOAD_LIMIT_MS)});
  return {status: response.status, body: Buffer.from(await response.arrayBuffer())};
}

/** @param {string} archive */
async function read(archive) {
  if (!/^https?:\/\//i.test(archive)) return fs.readFileSync(archive);
  for (let attempt = 1; ; attempt++) {
    const {status, body, error} = await get(archive).then(
      (reply) => ({...reply, error: new Error(`HTTP status ${reply.status}`)}),
      (failure) => ({status: 0, body: null, error: failure}));
    if (body && status === 200) return body;
    const mayPass = [0, 408, 429].includes(status) || status >= 500;
    if (!mayPass || attempt === DOWNLOAD_ATTEMPTS) throw error;
    log(`the download has failed (${error.cause?.message || error.message}), and will be repeated`);
    await sleep(attempt * RETRY_MS);
  }
}

/**
 * @param {string} archive
 * @param {string} checksum
 */
async function install(archive, checksum) {
  if (!archive || !/^[0-9a-f]{64}$/i.test(checksum)) {
    throw new Error('set both "archive" and "sha256"; the 64 digits of the checksum are in the release\'s SHA256SUMS');
  }
  const bytes = await read(archive).catch((error) => {
    throw new Error(`cannot read the archive (${error.cause?.message || error.message}); check the input "archive", ` +
      "or download the file in an earlier step and pass its path");
  });
  if (createHash("sha256").update(bytes).digest("hex") !== checksum.toLowerCase()) {
    throw new Error("the archive does not match its checksum; compare both inputs with the release's SHA256SUMS");
  }
  const directory = privateDirectory();
  const bin = path.join(directory, "bin");
  const tar = spawnSync("tar", ["-xzf", "-", "--strip-components=1", "-C", directory], {input: bytes});
  if (tar.status !== 0) {
    throw new Error(`cannot unpack the archive (${tar.stderr ?? tar.error}); it must be a .tar.gz file, ` +
      "and the runner needs tar and gzip");
  }
  if (!checkVersion(path.join(bin, "dex-lock"))) {
    throw new Error(`the archive has no dex-lock that runs on ${process.platform} ${process.arch}; ` +
      "use dex-lock-VERSION-linux-ARCH.tar.gz on a Linux runner of that architecture");
  }
  process.env.PATH = bin + path.delimiter + process.env.PATH;
  publish("GITHUB_PATH", bin);
}

module.exports = {install};
