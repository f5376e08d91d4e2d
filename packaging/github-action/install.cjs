// Puts the program of a release archive on PATH. Nothing is unpacked until the checksum has matched.
"use strict";

const {spawnSync} = require("node:child_process");
const {createHash} = require("node:crypto");
const fs = require("node:fs");
const path = require("node:path");
const {privateDirectory, publish} = require("./runner.cjs");

const DOWNLOAD_LIMIT_MS = 300_000;

/** @param {string} archive */
async function read(archive) {
  if (!/^https?:\/\//i.test(archive)) return fs.readFileSync(archive);
  const response = await fetch(archive, {signal: AbortSignal.timeout(DOWNLOAD_LIMIT_MS)});
  const body = Buffer.from(await response.arrayBuffer());
  if (!response.ok) throw new Error(`HTTP status ${response.status}`);
  return body;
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
  if (spawnSync(path.join(bin, "dex-lock"), ["--version"]).status !== 0) {
    throw new Error(`the archive has no dex-lock that runs on ${process.platform} ${process.arch}; ` +
      "use dex-lock-VERSION-linux-ARCH.tar.gz on a Linux runner of that architecture");
  }
  process.env.PATH = bin + path.delimiter + process.env.PATH;
  publish("GITHUB_PATH", bin);
}

module.exports = {install};
