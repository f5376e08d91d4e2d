// The Node.js client of bench/breadth. Its argument is the package's directory. breadth_client.py describes the input.
"use strict";

const readline = require("node:readline");

const dexlock = require(`${process.argv[2]}/dexlock.cjs`);

let count = 0;
const unique = () => `node-${count++}`;
const hold = (name, options = {}) => dexlock.withLock(name, options, () => {});

const features = {
  "lock": (name) => hold(name),
  "shared": (name) => hold(name, {shared: true}),
  "semaphore": (name) => hold(name, {of: 16}),
  "several": (name, size) => hold(name, {also: Array.from({length: size - 1}, (_, index) => name + (index + 1))}),
  "store-value": (name, size) => dexlock.withLock(name, (lock) => lock.storeValue("x".repeat(size))),
  "read-value": (name) => dexlock.readValue(name),
  "reservation": async (name, size) => {
    await dexlock.reserve(name, {key: "x".repeat(size)});
    await dexlock.unreserve(name, "x".repeat(size));
  },
  "once": (name) => hold(name, {once: unique()}),
  "leader": (name, size) => dexlock.withLock(name, async (lock) => {
    await lock.storeValue("x".repeat(size));
    for await (const leader of dexlock.observe(name)) {
      if (leader) {
        break;
      }
    }
  }),
  "show": (name) => dexlock.inspect(name),
  "new-name": (name) => hold(name + unique()),
};

async function main() {
  for await (const line of readline.createInterface({input: process.stdin})) {
    const [feature, name, size, milliseconds, cycles] = line.split(" ");
    const times = [];
    const end = performance.now() + Number(milliseconds);
    while (feature in features && (times.length < Number(cycles) || performance.now() < end)) {
      const began = performance.now();
      await features[feature](name, Number(size));
      times.push(performance.now() - began);
    }
    console.log(times.join(" "));
  }
}

main();
