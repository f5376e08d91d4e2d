// Finds the dex-lock program that the npm package of a release contains.
"use strict";

const fs = require("node:fs");
const os = require("node:os");
const path = require("node:path");

const PLATFORM = `${os.type()}-${os.machine()}`;

/**
 * Returns the places where `require` would look for this package on behalf of a file in the directory.
 * @param {string} directory
 * @returns {string[]}
 */
function packagesAbove(directory) {
  const parent = path.dirname(directory);
  return [[directory, "node_modules", "dexlock"].join("/"), ...parent === directory ? [] : packagesAbove(parent)];
}

/** A bundler moves this code away from the package, so the search continues from the bundle and from the main script. */
function findBundled() {
  const places = [];
  if (typeof __dirname === "string") { // It is undefined in a bundle that is an ES module.
    // Next.js with Turbopack reads this expression, and copies the directory into its standalone output.
    places.push(path.join(__dirname, "bundled"));
  }
  const script = process.argv[1];
  const starts = places.map(path.dirname);
  if (path.isAbsolute(script ?? "") && fs.existsSync(script)) {
    starts.push(fs.realpathSync(script));
  }
  places.push(...starts.flatMap(packagesAbove).map((one) => `${one}/bundled`));
  return places.map((place) => [place, PLATFORM, "dex-lock"].join("/")).find((file) => fs.existsSync(file));
}

module.exports = {PLATFORM, findBundled};
