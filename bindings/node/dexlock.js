// The entry point for `import`. It shares one agent and the same error classes with `require`.

import dexlock from "./dexlock.cjs";

export const {
  AlreadyDone, Busy, DexLockError, LineFull, Lost, NoMajority, OutcomeUnknown, Superseded,
  lastJob, listReservations, lock, observe, readValue, reserve, unreserve, unreserveAll, withLock,
} = dexlock;
