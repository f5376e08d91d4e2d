/// <reference lib="esnext.disposable" />

/**
 * Selects a client's locks. Pass `servers`, `configDir` or both, or else `local: true`. An empty or undefined list or
 * directory is an error. A client ignores DEXLOCK_SERVERS, DEXLOCK_GROUP, DEXLOCK_CONF and DEXLOCK_LOCAL.
 */
export interface ClientOptions {
  /** The lock servers or the URL of a store, written as in DEXLOCK_SERVERS. An array is joined with spaces. */
  servers?: string | readonly string[];
  /** A configuration directory, like DEXLOCK_CONF. It must list the servers unless you pass `servers`. */
  configDir?: string;
  /** Uses local locks, which exclude only this user's processes on this machine or in this container. */
  local?: boolean;
  /** The directory for local locks and saved state, like DEXLOCK_STATE. */
  stateDir?: string;
  /** The ID of the group that the servers must belong to, as `dex-lock doctor` prints it. */
  group?: string;
  /**
   * The PostgreSQL schema of the lock table, like `?lock_schema=NAME` in the URL. Without it, the client uses the
   * database's table, or creates one in the schema `locks`. Requests are rejected if the store is not PostgreSQL, if the
   * URL names another schema, or if only other schemas have a table.
   */
  lockSchema?: string;
  /** Variables for this client only, such as PGPASSFILE, AWS_PROFILE or KUBECONFIG. */
  env?: Readonly<Record<string, string>>;
}

/**
 * The locks of one group of servers. Each method works like the function of the same name below. Those functions use a
 * default client, which finds its servers as the dex-lock command does.
 */
export class Client implements AsyncDisposable {
  /**
   * A string or an array is short for `{servers}`. Throws `DexLockError` if the options are invalid. Nothing is started
   * or contacted before the first request, which also reports an invalid address.
   */
  constructor(options: ClientOptions | string | readonly string[]);
  lock(name: string, options?: LockOptions): Promise<Lock>;
  withLock<Result>(name: string, work: (lock: Lock) => Result | PromiseLike<Result>): Promise<Result>;
  withLock<Result>(
    name: string, options: LockOptions & {once: string},
    work: (lock: Lock) => Result | PromiseLike<Result>): Promise<Result | undefined>;
  withLock<Result>(
    name: string, options: LockOptions, work: (lock: Lock) => Result | PromiseLike<Result>): Promise<Result>;
  inspect(name: string): Promise<LockInfo>;
  readValue(name: string): Promise<StoredValue | null>;
  lastJob(name: string): Promise<LastJob | null>;
  /** The iteration ends when the client is closed. */
  observe(name: string, options?: {signal?: AbortSignal}): AsyncGenerator<Leader | null, void, void>;
  reserve(name: string, options?: ReserveOptions): Promise<Reservation>;
  unreserve(name: string, key?: string): Promise<boolean>;
  unreserveAll(name: string): Promise<Reservation[]>;
  listReservations(name: string): Promise<Reservation[]>;
  /**
   * Refuses new requests, and rejects waiting ones with the code "cancelled". Held locks stay held, and the promise
   * resolves after you have released the last one, even if it was lost. Do not await it in the work under such a lock.
   */
  close(): Promise<void>;
  /** Calls close(). */
  [Symbol.asyncDispose](): Promise<void>;
}

/** Times are in milliseconds. */
export interface LockOptions {
  /** How long to wait for the lock. 0 does not wait for a live holder. The default is no limit. */
  wait?: number;
  /** The lock is lost after this long without a majority of the lock servers. The default is 30000. */
  timeout?: number;
  /** Other clients wait this much longer for a lost lock, so that the work can stop. The default is 0. */
  stopTimeout?: number;
  /** Holds the lock together with other shared holders. */
  shared?: boolean;
  /** The number of permits to acquire. The default is 1. */
  permits?: number;
  /** The total number of permits of the semaphore. */
  of?: number;
  /** Additional locks to acquire. Either all locks are acquired or none. */
  also?: readonly string[];
  /** Alternatives to `name`. The first free lock is acquired, and `tokens` shows which one. */
  any?: readonly string[];
  /** Serves waiters strictly in order of arrival. */
  fifo?: boolean;
  /** Makes `previous` report a holder that did not release the lock. Stop that holder, then call fenced(). */
  fences?: boolean;
  /** Cancels the wait. It does not release a lock that has already been acquired. */
  signal?: AbortSignal;
  /** Is called with the reason for waiting, and again when it changes. */
  onWaiting?: (why: string) => void;
  /** The key of a job that must run only once. lock() rejects with `AlreadyDone` if it is done. See done(). */
  once?: string;
  /** Rejects with `LineFull`, a subclass of `Busy`, if this many clients are already waiting. */
  waitingMax?: number;
  /** Asks the current holder to stop for this newer work. Implies `replaceable`. */
  replace?: boolean;
  /** With `replace` or `latest`, a number such as a build number. A lower number than the latest one is `Superseded`. */
  order?: number;
  /** Rejects with `Superseded` if newer work arrives during the wait. A holder should check `wanted`. */
  replaceable?: boolean;
  /** Is called whenever another client asks for the lock while it is held. */
  onWanted?: (wanted: Wanted) => void | PromiseLike<void>;
  /** Lets the holder finish. Only the newest waiter gets the lock, and the others reject with `Superseded`. */
  latest?: boolean;
  /** The key of the reservation to work under. The default is the environment variable DEXLOCK_AS. See reserve(). */
  reservationKey?: string;
  /** Makes the release store whether the work succeeded, for `dex-lock check` and lastJob(). See done(). */
  recordOutcome?: boolean;
}

/** A request for the current holder to release the lock. */
export interface Wanted {
  readonly who: string;
  /** May be empty. */
  readonly message: string;
  /** True if the request comes from newer work that uses `replace`. */
  readonly replace: boolean;
}

/** A previous holder that did not release the lock. Its work may still be running. */
export interface Predecessor {
  readonly token: number;
  readonly who: string;
  /** True if an operator broke the lock, and false if the lease expired. */
  readonly broken: boolean;
  /** False if the servers may have lost later grants. Do not choose a host to fence from `who` then. */
  readonly known: boolean;
}

/** A lock that was acquired. */
export interface Lock extends AsyncDisposable {
  readonly name: string;
  /** The fencing token, which increases with each holder. Send it with writes so stale ones can be rejected. */
  readonly token: number;
  /** The fencing token of each held lock, by lock name. */
  readonly tokens: Readonly<Record<string, number>>;
  /** With `fences`: the latest holder that did not release the lock and has not been fenced yet. */
  readonly previous: Predecessor | null;
  /** Fires when the lock is lost, but not when it is released. Pass it to your work. The reason is a `Lost` error. */
  readonly signal: AbortSignal;
  /** With `replace`, `replaceable` or `onWanted`: the latest request for the lock since it was acquired. */
  readonly wanted: Wanted | null;
  /** True until the lock is released or lost. */
  readonly held: boolean;
  /** Returns the number of milliseconds for which the lock is certain to be held. It contacts no lock server. */
  remaining(): number;
  /** Throws `Lost` unless the lease lasts `need` more milliseconds. Call this before each critical step. */
  check(need?: number): void;
  /**
   * Releases the lock. Stop the work first. Rejects with `Lost` if the lock was lost while it was held.
   * After done(), any other error means that the job may not have been recorded as done.
   * If the work was canceled, the lock stays held in the background until the work's child processes have ended.
   */
  release(): Promise<void>;
  /** Records that the previous holder (`previous`) has been stopped. */
  fenced(): Promise<void>;
  /** Stores a string with the lock until a holder replaces it. Use readValue() to read it. */
  storeValue(value: string): Promise<void>;
  /**
   * Makes the release record the `once` job as done, and with `recordOutcome` a success.
   * Call this at the end of an `await using` block, or before a finished job calls process.exit().
   */
  done(): void;
  /** Sets the reply that is shown to clients that ask for the lock. */
  answer(text: string): Promise<void>;
}

/** Acquires the lock. Rejects with `Busy` if another client still holds it when the wait ends. */
export function lock(name: string, options?: LockOptions): Promise<Lock>;

/**
 * Runs `work` while holding the lock and returns its result. Rejects with `Lost` if the lock was lost meanwhile.
 * If `work` throws, the lock stays held in the background until the child processes that started meanwhile have ended.
 * If they all look like services, as after fork() or unref(), the lock expires instead.
 * With `once`, the job is recorded as done when `work` returns. If the job is already done, `work` is not called
 * and the result is `undefined`.
 */
export function withLock<Result>(name: string, work: (lock: Lock) => Result | PromiseLike<Result>): Promise<Result>;
export function withLock<Result>(
  name: string, options: LockOptions & {once: string},
  work: (lock: Lock) => Result | PromiseLike<Result>): Promise<Result | undefined>;
export function withLock<Result>(
  name: string, options: LockOptions, work: (lock: Lock) => Result | PromiseLike<Result>): Promise<Result>;

export interface WaiterInfo {
  /** Describes the client as "user@host pid PID COMMAND". */
  readonly who: string;
  readonly shared: boolean;
  /** `permits` and `of` are `null` unless the lock is a semaphore. */
  readonly permits: number | null;
  readonly of: number | null;
}

/** A holder that has crashed is listed until another client takes over. Durations are in milliseconds. */
export interface HolderInfo extends WaiterInfo {
  readonly token: number;
  readonly timeout: number;
  /** The time of the grant. Plain SSH servers do not keep it. */
  readonly since: Date | null;
  /** The store has received no renewal for this long. It may not know that of each holder. */
  readonly silentFor: number | null;
  /** No client has this lease. It covers one that the store may have forgotten, as after a failover. */
  readonly standIn: boolean;
}

export interface LockInfo {
  /** Is empty if no client holds the lock. */
  readonly holders: HolderInfo[];
  /** The first 64 or so, in the order of the queue. Plain SSH servers may not list them. */
  readonly waiters: WaiterInfo[];
  /** Includes the waiters that are not listed. */
  readonly waiterCount: number;
  readonly reservations: Reservation[];
  /** Is `null` unless the lock grants nothing, as when it is frozen. */
  readonly closed: string | null;
}

/**
 * Returns the holders and waiters of a lock. It acquires nothing, and creates nothing in the store. The result may be
 * outdated when you receive it, so use it for status pages and logs. Rejects with `NoMajority` if too few servers answer,
 * and with a `DexLockError` if the lock is damaged or has moved, or if the store was reset or belongs to another group.
 */
export function inspect(name: string): Promise<LockInfo>;

export interface StoredValue {
  readonly value: string;
  /** The token of the holder that stored the value. */
  readonly token: number;
  /** True if that holder still holds the lock. */
  readonly byHolder: boolean;
}

/** Returns the lock's latest value from a majority of the lock servers, or `null` if none was ever stored. */
export function readValue(name: string): Promise<StoredValue | null>;

/** Times are in milliseconds. The inherited options mean the same as for a lock. */
export interface ReserveOptions extends Pick<LockOptions, "wait" | "shared" | "permits" | "of" | "onWaiting"> {
  /** Only clients with this key can acquire the lock. The default is the environment variable DEXLOCK_AS. */
  key?: string;
  /** Ends the reservation after this long. By default, it lasts until unreserve() is called. */
  duration?: number;
  /** The reason, which waiting clients see. */
  note?: string;
  /** Alternatives to `name`. The first free lock is reserved, and the result's `name` shows which one. */
  any?: readonly string[];
  /** Cancels the wait. If the reservation has been made by then, reserve() returns it anyway. */
  signal?: AbortSignal;
}

export interface Reservation {
  /** The name of the lock. */
  readonly name: string;
  readonly key: string;
  readonly who: string;
  /** May be empty. */
  readonly note: string;
  readonly since: Date;
  /** Is `null` if the reservation has no end. */
  readonly until: Date | null;
  readonly shared: boolean;
  /** `permits` and `of` are `null` unless the lock is a semaphore. */
  readonly permits: number | null;
  readonly of: number | null;
}

/**
 * Waits for the lock and reserves it, or extends the reservation that the key already has. The reservation outlives
 * this process. Rejects with `Busy` if the wait ends first. After `OutcomeUnknown`, the reservation may exist, and it is
 * safe to call reserve() again or unreserve().
 */
export function reserve(name: string, options?: ReserveOptions): Promise<Reservation>;

/** Ends the reservation of `key`, which defaults to DEXLOCK_AS. Returns false if there was none. */
export function unreserve(name: string, key?: string): Promise<boolean>;

/** Ends all reservations of the lock, whatever their keys are, and returns them. */
export function unreserveAll(name: string): Promise<Reservation[]>;

/** Returns the lock's reservations that have not expired. */
export function listReservations(name: string): Promise<Reservation[]>;

/** The times come from the clocks of the hosts that ran the jobs. */
export interface LastJob {
  readonly token: number;
  readonly exitStatus: number;
  readonly succeeded: boolean;
  readonly host: string;
  readonly started: Date;
  /** In milliseconds. */
  readonly duration: number;
  /** When the latest successful job ended. */
  readonly lastSuccess: Date | null;
}

/** Returns the outcome of the last `dex-lock run` or lock with `recordOutcome`, or `null` if there is none. */
export function lastJob(name: string): Promise<LastJob | null>;

export interface Leader {
  /** The value that the leader stored with storeValue(). */
  readonly value: string;
  /** The leader's fencing token, which is higher than any earlier leader's token. */
  readonly token: number;
}

/**
 * Yields the current leader, then each new one, until `signal` is aborted.
 * Yields `null` if there is no leader or the leader has not stored a value yet.
 * Throws an error that waiting cannot cure, such as a wrong password or group.
 */
export function observe(name: string, options?: {signal?: AbortSignal}): AsyncGenerator<Leader | null, never, void>;

/** The base class of dex-lock errors. `code` is one of the error names in docs/reference/agent.md. */
export class DexLockError extends Error {
  constructor(message: string, code?: string);
  readonly code: string;
}

/** Another client still held the lock when the wait ended. */
export class Busy extends DexLockError {}

/** The queue for the lock is full. */
export class LineFull extends Busy {}

/** The job named by `once` is already done. */
export class AlreadyDone extends DexLockError {}

/** A newer request for the lock has replaced this one. */
export class Superseded extends DexLockError {}

/** Too few lock servers are reachable. Try again later. */
export class NoMajority extends DexLockError {}

/** The change may or may not have been made. Check before you repeat it. */
export class OutcomeUnknown extends DexLockError {}

/** The lock is no longer held. The work that it protects must not continue. */
export class Lost extends DexLockError {}
