// The package as npm installs it: CommonJS, ES modules, Jest, TypeScript, bundlers and the results of the README's recipes.

import assert from "node:assert/strict";
import {execFileSync} from "node:child_process";
import {mkdirSync, readFileSync, rmSync, writeFileSync} from "node:fs";
import {join} from "node:path";
import {test} from "node:test";
import {fileURLToPath} from "node:url";

import {TOOLS, installRelease, recipe, usePlace} from "./place.js";

usePlace();

const PACKAGE = fileURLToPath(new URL("..", import.meta.url));

const project = () => join(process.env.HOME, "project");

function run(program, words, files = {}, variables = {}) {
  for (const [name, text] of Object.entries(files)) {
    writeFileSync(join(project(), name), text);
  }
  const env = {...process.env, NODE_TEST_CONTEXT: undefined, DATABASE_URL: `dir:${project()}/locks`, ...variables};
  return execFileSync(program, words, {cwd: project(), encoding: "utf8", env, timeout: 120_000, stdio: "pipe"}).trim();
}

test("npm installs it with its license", () => {
  mkdirSync(project());
  run("npm", ["install", "--offline", "--install-links", "--no-audit", PACKAGE], {"package.json": "{}"});
  assert.equal(readFileSync(join(project(), "node_modules/dexlock/LICENSE"), "utf8"),
    readFileSync(join(PACKAGE, "../../LICENSE"), "utf8"));
});

test("require and import return the same objects", () => {
  assert.equal(run(process.execPath, ["both.cjs"], {"both.cjs": `
    const required = require("dexlock");
    import("dexlock").then((imported) => {
      require("node:assert").deepStrictEqual({...imported}, required);
      return required.withLock("x", (lock) => console.log(lock.name));
    });
  `}), "x");
});

test("it works under Jest without configuration, even with fake timers", () => {
  const report = run(process.execPath, [join(TOOLS, "jest/bin/jest.js"), "--json", "--no-cache"], {"lock.test.js": `
    const dexlock = require("dexlock");
    test("lock", async () => {
      jest.useFakeTimers();
      await dexlock.withLock("x", (lock) => {
        expect(lock.held).toBe(true);
        return expect(dexlock.lock("x", {wait: 0})).rejects.toThrow(dexlock.Busy);
      });
      const locks = new dexlock.Client({local: true, env: {PGAPPNAME: "jest"}});
      await locks.withLock("jest", () => {});
      await locks.close();
    }, 100000);
  `});
  assert.equal(JSON.parse(report).numPassedTests, 1);
});

test("TypeScript compiles and runs a program with each module system", () => {
  const program = `
    import {Client, Lock, NoMajority, lock, observe, readValue, reserve, unreserve, withLock} from "dexlock";
    async function main(): Promise<void> {
      const token: number = await withLock("x", (held: Lock) => held.token);
      // @ts-expect-error A job that is already done has no result.
      const result: string = await withLock("x", {once: String(token)}, () => "done");
      await using locks = new Client({local: true});
      (await locks.withLock("typed", (held) => held.token)).toFixed();
      const {key} = await reserve("y", {key: "pipeline", wait: 60_000});
      await using held = await lock("x", {wait: 60_000, also: ["y"], reservationKey: key});
      await unreserve("y", key);
      await held.storeValue("here");
      for await (const leader of observe("x")) {
        console.log(result, leader?.value, (await readValue("x"))?.byHolder, new NoMajority("") instanceof Error);
        break;
      }
      // @ts-expect-error The option takes a list.
      await lock("x", {also: "y"}).catch(() => {});
    }
    main();
  `;
  const common = [join(TOOLS, "typescript/bin/tsc"), "--strict", "--target", "es2022", "--skipDefaultLibCheck"];
  run(process.execPath, [...common, "--module", "commonjs", "a.ts"], {"a.ts": program});
  run(process.execPath, [...common, "--module", "node16", "b.cts", "c.mts"], {"b.cts": program, "c.mts": program});
  for (const compiled of ["a.js", "b.cjs", "c.mjs"]) {
    assert.equal(run(process.execPath, [compiled]), "done here true true");
  }
});

test("several copies share their errors and their exit", () => {
  installRelease(project(), "copy");
  assert.equal(run(process.execPath, ["copies.cjs"], {"copies.cjs": `
    const [one, other] = [require("dexlock"), require("copy")];
    const last = () => {};
    const moveLast = () => process.listeners("exit").at(-1) === last || process.off("exit", last).on("exit", last);
    (async () => {
      await one.lock("one", {timeout: 3_600_000, stopTimeout: 5000});
      await other.lock("other", {timeout: 3_600_000, stopTimeout: 5000});
      console.log(await other.lock("one", {waitingMax: 0}).catch((error) => error instanceof one.Busy), process.listenerCount("exit"));
      process.on("newListener", () => queueMicrotask(moveLast)).on("exit", last); // Version 0.8.0 does this.
      setImmediate(() => process.exit());
    })();
  `}), `true ${1 + Number(run(process.execPath, ["-p", 'process.listenerCount("exit")']))}`);
  run("dex-lock", ["run", "--wait", "100", "one", "--", "dex-lock", "run", "--wait", "100", "other", "true"]);
});

test("a minified bundle finds the package's program, and keeps the names of errors", () => {
  rmSync(join(project(), "node_modules/dexlock"), {recursive: true});
  installRelease(project());
  for (const [format, bundle] of [["cjs", "dist/app.cjs"], ["esm", "dist/app.mjs"]]) {
    run("esbuild", ["app.mjs", "--bundle", "--minify", "--platform=node", `--format=${format}`, `--outfile=${bundle}`], {"app.mjs": `
      import {lock, withLock} from "dexlock";
      withLock("x", () => lock("x", {waitingMax: 0})).catch((error) => console.log(error.name, "require" in globalThis));
    `});
    assert.equal(run(process.execPath, [bundle], {}, {PATH: "/nowhere"}), "LineFull false");
  }
});

test("the fixture gives each test its own locks", () => {
  const fixture = recipe("A test fixture");
  const twice = fixture + fixture.slice(fixture.indexOf("\ntest("));
  assert.match(run(process.execPath, ["fixture.cjs"], {"fixture.cjs": twice}), /pass 2/);
});

test("the recipe for ticks runs a job once for each due time", () => {
  const output = run(process.execPath, ["ticks.cjs"], {"ticks.cjs": `${recipe("Once per tick")}
    (async () => {
      const locks = new (require("dexlock").Client)({configDir: process.env.DEXLOCK_CONF});
      for (const now of [1799020799_000, 1799020801_000, 1799021100_000]) {
        Date.now = () => now;
        await oncePerTick(locks, "sync", 300_000, () => console.log(now));
      }
    })();
  `});
  assert.deepEqual(output.split("\n"), ["1799020799000", "1799021100000"]);
  assert.match(run("dex-lock", ["once", "sync"]), /2027-01-04T00:05:00Z/);
});

test("the recipes for permits and for the names of users work", () => {
  const output = run(process.execPath, ["users.cjs"], {"users.cjs": `${recipe("Use a lock for each user")}
    const locks = new (require("dexlock").Client)({configDir: process.env.DEXLOCK_CONF});
    const urls = ["auth0|123", "auth0_123", "josé", "x".repeat(300), 7];
    const all = new (require("node:events"))();
    async function download(url) {
      await locks.withLock(userLockName(url), {wait: 0}, () => new Promise((resolve) => {
        if (all.once("running", resolve).listenerCount("running") === urls.length) all.emit("running");
      }));
    }
    (async () => {
      ${recipe("Use a semaphore in several tasks")}
      console.log("all ran together");
    })();
  `});
  assert.equal(output, "all ran together");
});

test("the workers of the cluster recipe take turns to migrate", () => {
  const output = run(process.execPath, ["cluster.cjs"], {"cluster.cjs": `${recipe("A cluster")}
    async function migrate() {
      const fs = require("node:fs");
      if (!fs.existsSync("schema")) {
        await new Promise((resolve) => setImmediate(resolve));
        console.log("migrated");
        fs.writeFileSync("schema", "");
      }
    }
    function startServer() { console.log("serving"); process.disconnect(); }
  `});
  assert.deepEqual(output.split("\n"), ["migrated", "serving", "serving", "serving", "serving"]);
});
