// The package under the real Next.js, pm2 and nodemon, and on a read-only file system. Only the long suite runs this
// file. `tests/harness/install node-deployments` installs what it needs.

import assert from "node:assert/strict";
import {execFileSync, spawnSync} from "node:child_process";
import {once} from "node:events";
import {existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync} from "node:fs";
import {dirname, join} from "node:path";
import {test} from "node:test";

import {Client} from "../dexlock.js";
import {HAS_NAMESPACES, TOP, eventually, hasEnded, installRelease, isFree, start, usePlace} from "./place.js";

usePlace();

const MODULES = join(TOP, "build/node-deployments/node_modules");
const CLIENT = "new dexlock.Client({configDir: process.env.DEXLOCK_CONF})";

function newProject(files) {
  const project = mkdtempSync(join(process.env.HOME, "project"));
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(project, name)), {recursive: true});
    writeFileSync(join(project, name), text);
  }
  installRelease(project);
  return project;
}

function linesOf(project, name) {
  return existsSync(join(project, name)) ? readFileSync(join(project, name), "utf8").split("\n").slice(0, -1) : [];
}

// The start-up hook and the route each get their own copy of the package.
const NEXT_APPLICATION = {
  "package.json": "{}",
  "instrumentation.js": `export async function register() {
    if (process.env.NEXT_RUNTIME === "nodejs") {
      const dexlock = await import("dexlock");
      globalThis.locks = ${CLIENT};
      await globalThis.locks.lock("next/leader", {timeout: 3_600_000, stopTimeout: 5000});
    }
  }`,
  "app/route.js": `import * as dexlock from "dexlock";
    export const dynamic = "force-dynamic";
    export const GET = () => ${CLIENT}.withLock("next/request", async () => {
      const error = await globalThis.locks.lock("next/request", {waitingMax: 0}).catch((error) => error);
      return Response.json([error.name, error instanceof dexlock.Busy]);
    });`,
};

const [WEBPACK_SETTING] = /outputFileTracingIncludes: [^`]+/.exec(readFileSync(join(TOP, "bindings/node/README.md"), "utf8"));

for (const [bundler, setting] of [["webpack", WEBPACK_SETTING], ["turbopack", ""]]) {
  test(`the standalone output of Next.js with ${bundler} takes locks, and releases them at SIGTERM`, async (t) => {
    const project = newProject({
      ...NEXT_APPLICATION,
      "next.config.js": `module.exports = {output: "standalone", experimental: {cpus: 1}, ${setting}};`,
    });
    execFileSync("cp", ["-a", `${MODULES}/.`, join(project, "node_modules")]);
    const env = {...process.env, NEXT_TELEMETRY_DISABLED: "1"};
    const build = spawnSync(process.execPath, ["node_modules/next/dist/bin/next", "build", `--${bundler}`], {cwd: project, env, encoding: "utf8"});
    assert.equal(build.status, 0, build.stdout + build.stderr);
    assert.doesNotMatch(build.stdout + build.stderr, /dexlock/);
    const cwd = `${project}.standalone`;
    renameSync(join(project, ".next/standalone"), cwd);
    rmSync(project, {recursive: true});

    const port = execFileSync(join(TOP, "tests/lib/free-port"), {encoding: "utf8"}).trim();
    const server = start(process.execPath, ["server.js"],
      {cwd, env: {...env, PATH: "/nowhere", HOSTNAME: "127.0.0.1", PORT: port}, stdio: ["ignore", "ignore", "inherit"]});
    t.after(() => server.kill("SIGKILL"));
    let response;
    await eventually(async () => hasEnded(server) || (response = await fetch(`http://127.0.0.1:${port}/`).catch(() => {})));
    assert.equal(await response?.text(), '["LineFull",true]');
    assert.equal(await isFree("next/leader"), false);
    server.kill("SIGTERM");
    await eventually(() => hasEnded(server));
    await eventually(() => isFree("next/leader"));
  });
}

test("pm2 hands the lock over at a restart, but not after a crash that leaves a child", async (t) => {
  const cwd = newProject({"app.cjs": `
    const dexlock = require("dexlock");
    process.on("SIGHUP", () => {
      require("node:fs").writeFileSync("child", require("node:child_process").spawn("sleep", ["600"]).pid + "\\n");
      throw new Error("a crash");
    });
    ${CLIENT}.lock("pm2", {timeout: 3_600_000}).then(() => require("node:fs").appendFileSync("held", process.pid + "\\n"));
  `});
  const env = {...process.env, PM2_HOME: join(cwd, "pm2"), PM2_DISABLE_VERSION_CHECK: "true", PM2_DISCRETE_MODE: "true"};
  const pm2 = (...words) => execFileSync(process.execPath, [join(MODULES, "pm2/bin/pm2"), ...words], {cwd, env, stdio: "ignore"});
  const client = new Client({configDir: process.env.DEXLOCK_CONF});
  t.after(() => {
    pm2("kill");
    linesOf(cwd, "child").forEach((pid) => process.kill(Number(pid)));
    return client.close();
  });
  for (const mode of [[], ["-i", "1"]]) {
    rmSync(join(cwd, "held"), {force: true});
    pm2("start", "app.cjs", "--kill-timeout", "120000", ...mode);
    await eventually(() => linesOf(cwd, "held").length === 1);
    pm2("reload", "app");
    await eventually(() => linesOf(cwd, "held").length === 2);
    if (mode.length === 0) {
      pm2("delete", "app");
    }
  }
  process.kill(Number(linesOf(cwd, "held")[1]), "SIGHUP");
  await eventually(async () => (await client.inspect("pm2")).waiterCount === 1);
  await assert.rejects(client.lock("pm2", {wait: 5000}), {name: "Busy"});
  assert.equal(linesOf(cwd, "held").length, 2);
});

test("a program that nodemon restarts keeps its lock while it stops, and then gets it again", async (t) => {
  const cwd = newProject({"app.cjs": `
    const dexlock = require("dexlock");
    const log = (line) => require("node:fs").appendFileSync("log", line + "\\n");
    ${CLIENT}.lock("nodemon", {timeout: 3_600_000}).then((lock) => {
      process.once("SIGUSR2", async () => {
        await lock.storeValue("stopping");
        log("stopped");
        process.kill(process.pid, "SIGUSR2");
      });
      log("held");
    });
  `});
  const nodemon = start(process.execPath, [join(MODULES, "nodemon/bin/nodemon.js"), "--no-update-notifier", "app.cjs"],
    {cwd, stdio: ["pipe", "ignore", "inherit"]});
  t.after(() => hasEnded(nodemon) || (nodemon.kill("SIGINT"), once(nodemon, "exit")));
  await eventually(() => linesOf(cwd, "log").length === 1);
  nodemon.stdin.write("rs\n");
  await eventually(() => linesOf(cwd, "log").length >= 3);
  assert.deepEqual(linesOf(cwd, "log"), ["held", "stopped", "held"]);
});

test("a client needs no writable directory but /tmp", {skip: !HAS_NAMESPACES}, () => {
  const cwd = newProject({"app.cjs": `const dexlock = require("dexlock"); ${CLIENT}.withLock("tmp", () => console.log("held"));`});
  const script = `for place in /var/tmp /dev/shm /run; do mount -t tmpfs -o ro none $place; done; exec "$0" app.cjs`;
  const env = {...process.env, HOME: "/run/nobody", DEXLOCK_STATE: undefined};
  const {stdout, stderr} = spawnSync("unshare", ["-m", "sh", "-ec", script, process.execPath], {cwd, env, encoding: "utf8"});
  assert.deepEqual([stdout, stderr], ["held\n", ""]);
});
