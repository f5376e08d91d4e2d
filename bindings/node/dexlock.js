// The entry point for `import`. It shares its agents and classes with `require`.

import {removeGlobalRequire} from "./require.js"; // This must come first.
import dexlock from "./dexlock.cjs";

removeGlobalRequire();

export const {
  AlreadyDone, Busy, Client, DexLockError, LineFull, Lost, NoMajority, OutcomeUnknown, Superseded,
  inspect, lastJob, listReservations, lock, observe, readValue, reserve, unreserve, unreserveAll, withLock,
} = dexlock;
