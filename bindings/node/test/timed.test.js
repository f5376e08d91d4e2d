// These tests depend on a real deadline, so they run on a quiet machine and are never disturbed.

import assert from "node:assert/strict";
import {execFileSync} from "node:child_process";
import {test} from "node:test";

import * as dexlock from "../dexlock.js";
import {isFree, usePlace} from "./place.js";

usePlace(["a", "b"]);

// The proof of the break needs the reply of every server. In a group of two, the release waits for both.
test("the release of a broken lock is a loss", async () => {
  await assert.rejects(dexlock.withLock("b", {timeout: 3_600_000}, async (lock) => {
    execFileSync("dex-lock", ["break", "b", "--token", String(lock.token)], {stdio: "ignore"});
    assert.ok(await isFree("b"));
  }), {name: "Lost", message: /taken away/});
});
