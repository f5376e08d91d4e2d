// A process can load this package several times, as Next.js does. The copies then share some of their parts.
"use strict";

/**
 * Returns the `parts` of the first copy that has used this key. The copies can have different versions, so change the
 * number in the key whenever you change the interface of its parts.
 * @template Parts
 * @param {string} key
 * @param {Parts} parts
 * @returns {Parts}
 */
function sharedByCopies(key, parts) {
  const symbol = Symbol.for(`dexlock.${key}`);
  if (!(symbol in globalThis)) {
    Object.defineProperty(globalThis, symbol, {value: parts});
  }
  return Reflect.get(globalThis, symbol);
}

module.exports = {sharedByCopies};
