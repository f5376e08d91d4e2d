// Clients that name their servers: their options, their independence, and the lifetime of their agents.

import assert from "node:assert/strict";
import {execFileSync, spawnSync} from "node:child_process";
import {once} from "node:events";
import {existsSync, mkdtempSync, readFileSync, writeFileSync} from "node:fs";
import {join} from "node:path";
import {test} from "node:test";
import {inspect} from "node:util";

import {Busy, Client, Lost} from "../dexlock.js";
import {eventually, isFree, startNode, usePlace} from "./place.js";

usePlace();

const PACKAGE = JSON.stringify(new URL("../dexlock.js", import.meta.url).href);

const newDirectory = () => mkdtempSync(join(process.env.HOME, "client"));
const newLocal = () => ({local: true, stateDir: newDirectory()});
const onServers = () => ({configDir: process.env.DEXLOCK_CONF});

function open(t, options) {
  const client = new Client(options);
  t.after(() => client.close());
  return client;
}

function agents(parent = process.pid) {
  const {stdout} = spawnSync("pgrep", ["-P", String(parent), "-f", "dex-lock agent$"], {encoding: "utf8"});
  return stdout.split("\n").filter(Boolean).map(Number);
}

test("a missing or contradictory setting is never a local lock", async (t) => {
  for (const options of [
    undefined, null, "", " \n", `${undefined}`, [], ["a", ""], ["a", undefined], 1, {}, {servers: undefined}, {servers: 1},
    {configDir: ""}, {local: false}, {local: "false"}, {stateDir: "s"}, {server: "a"}, {local: true, servers: "a"},
    {local: true, servers: undefined}, {local: true, stateDir: undefined}, {configDir: "c", servers: undefined},
    {local: true, env: {DEXLOCK_SERVERS: "a"}}, {local: true, env: {PGHOST: undefined}}, {local: true, env: new Map()},
    {local: true, env: {DEXLOCK_AS: "k"}}, {configDir: join(newDirectory(), "missing")},
  ]) {
    assert.throws(() => new Client(options), {code: "bad_config"}, inspect(options));
  }
  assert.throws(() => new Client(new URL("postgresql://localhost/app")), /pass url\.href/);
  for (const options of [{configDir: newDirectory()}, "# none"]) {
    await assert.rejects(open(t, options).withLock("x", () => {}), {code: "bad_config"});
  }
});

test("clients hold one name on three stores in silence, whatever the environment selects", () => {
  const servers = readFileSync(join(process.env.DEXLOCK_CONF, "lock_servers"), "utf8").split(" ");
  const env = {...process.env, DEXLOCK_LOCAL: "1", DEXLOCK_SERVERS: ""};
  const {stdout, stderr} = spawnSync(process.execPath, ["--input-type=module", "-e", `
    import {Client} from ${PACKAGE};
    for (const options of ${JSON.stringify([{servers}, `dir:${newDirectory()}`, {local: true}, onServers()])}) {
      console.log(await new Client(options).lock("three", {wait: 0}).then((lock) => lock.held, (error) => error.name));
    }
    process.exit();
  `], {encoding: "utf8", env, timeout: 120_000});
  assert.deepEqual([stdout, stderr], ["true\ntrue\ntrue\nBusy\n", ""]);
});

test("every operation uses its own client's store", async (t) => {
  const [one, other] = [open(t, newLocal()), open(t, newLocal())];
  await one.reserve("x", {key: "k"});
  await one.withLock("x", {reservationKey: "k", once: "job", recordOutcome: true}, async (lock) => {
    await lock.storeValue("here");
    assert.equal((await one.observe("x").next()).value.value, "here");
    assert.equal((await other.observe("x").next()).value, null);
  });
  const stateOf = async (client) => [
    (await client.readValue("x"))?.value, (await client.lastJob("x"))?.succeeded, (await client.listReservations("x")).length,
    await client.unreserve("x", "k"), await client.unreserveAll("x"), await client.withLock("x", {once: "job"}, () => "ran"),
  ];
  assert.deepEqual(await stateOf(other), [undefined, undefined, 0, false, [], "ran"]);
  assert.deepEqual(await stateOf(one), ["here", true, 1, true, [], undefined]);
});

test("close ends the waits, but keeps a lock until its work has finished", async () => {
  const client = new Client(onServers());
  let isClosed = false;
  await client.withLock("c", async (lock) => {
    const leaders = client.observe("c");
    await leaders.next();
    const next = leaders.next();
    const waits = [];
    await new Promise((onWaiting) => waits.push(client.lock("c", {onWaiting})));
    await new Promise((onWaiting) => waits.push(client.reserve("c", {key: "k", onWaiting})));
    client.close().then(() => isClosed = true);
    await Promise.all(waits.map((wait) => assert.rejects(wait, {code: "cancelled"})));
    const late = [client.lock("d"), client.readValue("c"), client.unreserve("c", "k"), client.observe("c").next()];
    await Promise.all(late.map((call) => assert.rejects(call, {code: "bad_argument", message: /is closed/})));
    assert.ok((await next).done);
    await lock.storeValue("still mine");
    assert.deepEqual([await isFree("c"), isClosed], [false, false]);
  });
  await client.close();
  assert.deepEqual(agents(), []);
  assert.ok(await isFree("c"));
});

test("requests that fail do not keep a client open", async () => {
  const client = new Client(newLocal());
  for (const name of ["", "x".repeat(70_000)]) {
    const calls = [client.lock(name), client.readValue(name), client.reserve(name, {key: "k"}), client.observe(name).next()];
    await Promise.all(calls.map((call) => assert.rejects(call, {code: "bad_argument"})));
  }
  await client.close();
  assert.deepEqual(agents(), []);
  const without = new Client({local: true, env: {DEXLOCK_PROGRAM: "/nowhere"}});
  await assert.rejects(without.lock("x"), /correct or unset DEXLOCK_PROGRAM/);
  await without.close();
});

test("equal clients share an agent, and closing one does not affect another", async (t) => {
  const options = newLocal();
  const [holder, rival, later] = [open(t, options), open(t, options), open(t, options)];
  assert.deepEqual(agents(), []);
  await holder.withLock("x", async (lock) => {
    await assert.rejects(rival.lock("x", {wait: 0}), Busy);
    await later.readValue("x");
    assert.equal(agents().length, 1);
    await rival.close();
    await lock.storeValue("kept");
  });
  await holder.close();
  assert.equal((await later.readValue("x")).value, "kept");
});

test("the agents of dropped clients end, unless they hold a lock", async () => {
  const program = startNode(`
    const client = (number) => new dexlock.Client({...${JSON.stringify(newLocal())}, env: {TENANT: String(number)}});
    const lock = await client(0).lock("x");
    for (let number = 1; number <= 18; number++) await client(number).readValue("x");
    process.on("SIGTERM", () => lock.release());
    console.log("ready");
  `);
  await program.said();
  await eventually(() => agents(program.pid).length === 17);
  program.kill();
  assert.deepEqual(await once(program, "exit"), [0, null]);
});

test("the death of an agent affects one client, which starts another", async (t) => {
  const [one, other] = [open(t, newLocal()), open(t, newLocal())];
  const lost = await one.lock("x");
  const [pid] = agents();
  await other.withLock("x", async () => {
    process.kill(pid, "SIGKILL");
    await once(lost.signal, "abort");
    await one.withLock("y", () => assert.rejects(lost.release(), Lost));
  });
});

test("an exit releases the locks of every client, and records the jobs that have called done()", async (t) => {
  const all = [newLocal(), onServers()];
  await once(startNode(`
    const [one, other] = ${JSON.stringify(all)}.map((options) => new dexlock.Client(options));
    const options = {timeout: 3_600_000, stopTimeout: 5000};
    await Promise.all([one.lock("plain", options), other.lock("plain", options)]);
    for (const client of [one, other]) (await client.lock("e", {once: "k"})).done();
    process.exit(0);
  `), "exit");
  for (const client of all.map((options) => open(t, options))) {
    await client.withLock("plain", {wait: 120_000}, () => {});
    assert.equal(await client.withLock("e", {once: "k"}, () => "ran again"), undefined);
  }
});

test("a client keeps the directory and variables of its creation, and mixes no AWS credentials", async (t) => {
  const [before, directory] = [process.cwd(), newDirectory()];
  const inherited = {AWS_SESSION_TOKEN: "old", DEXLOCK_AWS_PROFILE: "old", AWS_REGION: "kept"};
  Object.assign(process.env, inherited);
  process.chdir(directory);
  const client = open(t, {local: true, stateDir: "state", env: {AWS_ACCESS_KEY_ID: "new"}});
  process.chdir(before);
  Object.keys(inherited).forEach((name) => delete process.env[name]);
  await client.withLock("x", () => {});
  const [pid] = agents();
  assert.ok(existsSync(join(directory, "state")) && existsSync(`/proc/${pid}/cwd/state`));
  const variables = readFileSync(`/proc/${pid}/environ`, "utf8").split("\0").filter((one) => /AWS_.*=(old|new|kept)$/.test(one));
  assert.deepEqual(variables.sort(), ["AWS_ACCESS_KEY_ID=new", "AWS_REGION=kept", "DEXLOCK_AWS_ACCESS_KEY_ID=new"]);
});

test("passwords are not printed or inherited", async (t) => {
  const url = `postgresql://app:Hunter2@/app?host=${newDirectory()}`;
  const isHidden = (value) => !`${inspect(value, {showHidden: true, depth: null})}${JSON.stringify(value)}`.includes("Hunter2");
  for (const options of [`${url}\0`, {url}, {servers: url, local: url}, {local: true, env: {"PGPASSWORD=Hunter2": ""}}]) {
    assert.throws(() => new Client(options), isHidden);
  }
  for (const options of [`${url}&schema=x`, {servers: url, env: {DEXLOCK_PROGRAM: "/nowhere"}}, {configDir: url}]) {
    await assert.rejects(async () => open(t, options).lock("x", {wait: 0}), isHidden);
  }
  const client = open(t, {...newLocal(), env: {PGPASSWORD: "Hunter2"}});
  await client.withLock("x", (lock) => {
    assert.ok(isHidden([client, lock, process.env, String(execFileSync("ps", ["-wwo", "args", "--ppid", String(process.pid)]))]));
  });
});

test("a client checks its own group and no other", async (t) => {
  const servers = `dir:${newDirectory()}/store`;
  process.env.DEXLOCK_GROUP = "other";
  const unnamed = open(t, servers);
  delete process.env.DEXLOCK_GROUP;
  await (await unnamed.lock("x")).release();
  const refusal = await open(t, {servers, group: "other"}).lock("x").catch((error) => error);
  const [, group] = /option group names group other.* belongs to group (\w+)/.exec(refusal.message);
  await (await open(t, {servers, group}).lock("x")).release();
  assert.throws(() => new Client({servers, group: undefined}), {code: "bad_config"});
});

test("every call reports a wrong group", async (t) => {
  const servers = `dir:${newDirectory()}/store`;
  await open(t, servers).withLock("x", () => {});
  const client = open(t, {servers, group: "other"});
  for (const call of ["lock", "inspect", "readValue", "lastJob", "listReservations", "unreserveAll"]) {
    await assert.rejects(client[call]("x"), {code: "bad_config"}, call);
  }
  await assert.rejects(client.reserve("x", {key: "k"}), {code: "bad_config"});
  await assert.rejects(client.unreserve("x", "k"), {code: "bad_config"});
  await assert.rejects(client.observe("x").next(), {code: "bad_config"});
});

test("an agent is started again if a signal for the whole service kills it during its start", async (t) => {
  const program = join(newDirectory(), "dex-lock");
  writeFileSync(program, `#!/bin/sh
    mkdir "$0.started" 2>/dev/null && kill -USR2 $$
    exec dex-lock "$@"
  `, {mode: 0o755});
  await open(t, {...onServers(), env: {DEXLOCK_PROGRAM: program}}).withLock("restarted", () => {});
  writeFileSync(program, "#!/bin/sh\nkill -TERM $$");
  await assert.rejects(open(t, {...newLocal(), env: {DEXLOCK_PROGRAM: program}}).lock("x"), /agent has exited/);
});

test("inspect() shows holders, reservations and a free lock", async (t) => {
  const client = open(t, `dir:${newDirectory()}/store`);
  const free = {holders: [], waiters: [], waiterCount: 0, reservations: [], closed: null};
  assert.deepEqual(await client.inspect("x"), free);
  await client.withLock("x", {permits: 2, of: 3, timeout: 600_000}, async ({token}) => {
    const [{who, since, silentFor, ...rest}] = (await client.inspect("x")).holders;
    assert.deepEqual(rest, {token, shared: false, permits: 2, of: 3, timeout: 600_000, standIn: false});
    assert.match(who, new RegExp(`pid ${process.pid}\\b`));
    assert.ok(since instanceof Date && silentFor !== null);
  });
  const reservation = await client.reserve("x", {key: "deploy"});
  assert.deepEqual(await client.inspect("x"), {...free, reservations: [reservation]});
});

test("a schema needs PostgreSQL, and is not inherited", async (t) => {
  const servers = `dir:${newDirectory()}/store`;
  process.env.DEXLOCK_AGENT_LOCK_SCHEMA = "other";
  const plain = open(t, servers);
  delete process.env.DEXLOCK_AGENT_LOCK_SCHEMA;
  await (await plain.lock("x")).release();
  await assert.rejects(open(t, {servers, lockSchema: "locks"}).lock("x"), /only applies to PostgreSQL/);
  assert.throws(() => new Client({servers, lockSchema: undefined}), {code: "bad_config"});
});

test("an agent before 0.9.0 is refused, and receives no request", async (t) => {
  const old = join(newDirectory(), "dex-lock");
  writeFileSync(old, `#!/bin/bash
    read -rt 0.2 && touch "$0.asked"
    echo '{"event":"hello","protocol":1,"version":"0.8.12"}'
    read -r && touch "$0.asked"
  `, {mode: 0o755});
  const client = open(t, {...onServers(), env: {DEXLOCK_PROGRAM: old}});
  const refusal = {code: "bad_config", message: /dex-lock has version 0.8.12, .* 0.9.0 or later; upgrade/};
  await assert.rejects(client.lock("x"), refusal);
  await assert.rejects(client.unreserve("x", "p1"), refusal);
  const program = startNode(`await dexlock.lock("x").catch(({code}) => console.log(code));`, {DEXLOCK_PROGRAM: old});
  assert.equal(await program.said(), "bad_config");
  assert.ok(!existsSync(`${old}.asked`));
});

test("later agents are accepted", async (t) => {
  for (const version of ["0.9.0", "0.10.0", "1.0.0"]) {
    const program = join(newDirectory(), "dex-lock");
    writeFileSync(program, `#!/bin/sh
      echo '{"event":"hello","protocol":1,"version":"${version}"}'
      dex-lock agent | { read -r hello; cat; }
    `, {mode: 0o755});
    await open(t, {...onServers(), env: {DEXLOCK_PROGRAM: program}}).withLock(version, () => {});
  }
});
