// The Node.js client of bench/languages. It prints the median milliseconds of one acquire and release.
"use strict";

const dexlock = require("../bindings/node/dexlock.cjs");

const WARM_UP_CYCLES = 500; // The compiler needs more of them than the other languages do.

async function cycle() {
  const began = performance.now();
  await dexlock.withLock("bench-node", () => {});
  return performance.now() - began;
}

async function main() {
  for (let count = 0; count < WARM_UP_CYCLES; count++) {
    await cycle();
  }
  const times = [await cycle()];
  const end = performance.now() + Number(process.argv[2]) * 1000;
  while (performance.now() < end) {
    times.push(await cycle());
  }
  console.log(times.sort((one, other) => one - other)[times.length >> 1]);
}

main();
