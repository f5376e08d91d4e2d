// examples/worker.mjs, with its locks and its data in a real PostgreSQL database.

import assert from "node:assert/strict";
import {execFileSync} from "node:child_process";
import {once} from "node:events";
import {chmodSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync} from "node:fs";
import {tmpdir} from "node:os";
import {join} from "node:path";
import {test} from "node:test";

import {TOOLS, TOP, eventually, installRelease, recipe, start, usePlace} from "./place.js";

usePlace([]);

const EXAMPLE = readFileSync(join(TOP, "examples/worker.mjs"), "utf8");

test("the example contains the printed recipes", () => {
  for (const heading of ["Store a value, and elect a leader", "Fence writes in PostgreSQL"]) {
    assert.ok(EXAMPLE.includes(recipe(heading).replace(/^import .*\n/gm, "")), heading);
  }
});

test("the worker survives an outage, is fenced, steps down, and reports wrong settings", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "database."));
  chmodSync(directory, 0o755);
  const database = (verb, ...words) =>
    execFileSync(join(TOP, "tests/servers/postgresql"), [verb, directory, ...words], {encoding: "utf8"}).trim();
  const sql = (text) => database("sql", "-Atc", `set role app; ${text}`).split("\n").at(-1);
  t.after(() => {
    database("stop");
    rmSync(directory, {recursive: true, force: true});
  });
  const url = database("start", "0");
  sql(EXAMPLE.match(/create table .*/g).join(" ").replaceAll("table ", "table public."));
  installRelease(process.env.HOME);
  symlinkSync(join(TOOLS, "pg"), join(process.env.HOME, "node_modules/pg"));
  writeFileSync(join(process.env.HOME, "worker.mjs"), EXAMPLE);
  let errors = "";
  function startWorker(servers, variables = {}) {
    const env = {...process.env, ...variables, DATABASE_URL: servers};
    const worker = start(process.execPath, ["worker.mjs"], {cwd: process.env.HOME, env});
    t.after(() => worker.kill("SIGKILL"));
    worker.stderr.on("data", (text) => errors += text);
    return worker;
  }
  const token = () => Number(sql("select coalesce(max(token), 0) from public.fence"));

  const worker = startWorker(url);
  await eventually(() => token() > 0);
  const first = token();
  database("halt", "fast");
  await eventually(() => errors.includes("campaigning again"));
  database("restart");
  await eventually(() => token() > first);

  const reports = sql("update public.fence set token = token + 1e15; select count(*) from public.reports");
  await eventually(() => errors.includes("has seen a newer holder"));
  assert.equal(sql("select count(*) from public.reports"), reports);
  sql("delete from public.fence");
  await eventually(() => token() > 0);

  worker.kill("SIGTERM");
  assert.deepEqual(await once(worker, "exit"), [0, null]);
  execFileSync("dex-lock", ["run", "--try", "leader", "true"], {env: {...process.env, DEXLOCK_SERVERS: url}});

  assert.deepEqual(await once(startWorker(url.replace("app@", "unknown@")), "close"), [1, null]);
  assert.match(errors, /not_permitted|bad_config/);
  assert.deepEqual(await once(startWorker(url, {DEXLOCK_PROGRAM: "/nonexistent"}), "close"), [1, null]);
});
