// Holds one name on two groups until the file `finish` exists. library.bats runs this program of 0.7.0.

import {existsSync, readFileSync} from "node:fs";
import {setTimeout as sleep} from "node:timers/promises";
import {Client} from "dexlock";

const database = new Client({servers: readFileSync("database-url", "utf8")});
const native = new Client({servers: readFileSync("native-servers", "utf8")});
await database.withLock("node", {timeout: 60_000}, (first) =>
  native.withLock("node", {timeout: 60_000}, async (second) => {
    console.log("held", database, first);
    while (!existsSync("finish")) {
      await sleep(100);
    }
    await first.storeValue("still held");
    await database.withLock("node-later", {}, () => {
      first.check();
      second.check();
    });
  }));
await database.close();
await native.close();
