// Distributed locks for Node.js. dexlock.d.cts describes the interface.
"use strict";

const {Client, defaultClient} = require("./client.cjs");
const {AlreadyDone, Busy, DexLockError, LineFull, Lost, NoMajority, OutcomeUnknown, Superseded} = require("./errors.cjs");

const inspect = defaultClient.inspect.bind(defaultClient);
const lastJob = defaultClient.lastJob.bind(defaultClient);
const listReservations = defaultClient.listReservations.bind(defaultClient);
const lock = defaultClient.lock.bind(defaultClient);
const observe = defaultClient.observe.bind(defaultClient);
const readValue = defaultClient.readValue.bind(defaultClient);
const reserve = defaultClient.reserve.bind(defaultClient);
const unreserve = defaultClient.unreserve.bind(defaultClient);
const unreserveAll = defaultClient.unreserveAll.bind(defaultClient);
const withLock = defaultClient.withLock.bind(defaultClient);

module.exports = {
  AlreadyDone, Busy, Client, DexLockError, LineFull, Lost, NoMajority, OutcomeUnknown, Superseded,
  inspect, lastJob, listReservations, lock, observe, readValue, reserve, unreserve, unreserveAll, withLock,
};
