/// <reference lib="esnext.disposable" />

/** Times are in milliseconds. */
export interface LockOptions {
  /** For the lock; 0: do not wait for a live holder. For ever, if left out. */
  wait?: number;
  /** 30000: without a majority of the lock servers for so long it is lost. */
  timeout?: number;
  /** 0: then others wait that much longer, while the work stops. */
  stopTimeout?: number;
  /** Together with all others who ask so. */
  shared?: boolean;
  /** So many (1) of the permits that `of` tells. */
  permits?: number;
  of?: number;
  /** Names of more locks: all or none. */
  also?: readonly string[];
  /** One of `name` and these, whichever is free first: see `tokens`. */
  any?: readonly string[];
  /** Strictly first come, first served. */
  fifo?: boolean;
  /** Deal with `previous` first, then call fenced(). */
  fences?: boolean;
  /** Gives up waiting. The lock that is held already stays. */
  signal?: AbortSignal;
  /** Is called with the reason for waiting, and again when it changes. */
  onWaiting?: (why: string) => void;
  /** The key of a job that is done once, whoever comes for it. `AlreadyDone` if it is. See done(). */
  once?: string;
  /** `LineFull`, a kind of `Busy`, if so many wait already. */
  waitingMax?: number;
  /** Whoever holds the lock is asked to stop for this newer work. Implies `replaceable`. */
  replace?: boolean;
  /** With `replace`, a number such as a build number. A lower number than the latest one is `Superseded`. */
  order?: number;
  /** While it waits, `Superseded` when somebody newer comes; while it is held, see `wanted`. */
  replaceable?: boolean;
  /** Is called each time that somebody asks for the lock while it is held. */
  onWanted?: (wanted: Wanted) => void | PromiseLike<void>;
}

/** Somebody asks whoever holds the lock to let it go. */
export interface Wanted {
  readonly who: string;
  /** May be empty. */
  readonly message: string;
  /** For newer work. */
  readonly replace: boolean;
}

/** Who had the lock before and did not give it up by itself: its work may still go on. */
export interface Predecessor {
  readonly token: number;
  readonly who: string;
  /** By an operator; else its lease ran out. */
  readonly broken: boolean;
}

/** A lock that was acquired. */
export interface Lock extends AsyncDisposable {
  readonly name: string;
  /** Rises from holder to holder: pass it on to what you write to, which can refuse older ones. */
  readonly token: number;
  /** That of each lock which is held, by its name. */
  readonly tokens: Readonly<Record<string, number>>;
  /** With `fences`: the latest holder that did not give the lock up, if nobody has dealt with it. */
  readonly previous: Predecessor | null;
  /** Fires when the lock is lost, with a `Lost` for its reason; not when it is released. */
  readonly signal: AbortSignal;
  /** With `replace`, `replaceable` or `onWanted`: who asked for the lock last, since it is held. */
  readonly wanted: Wanted | null;
  /** Neither released nor lost. */
  readonly held: boolean;
  /** For so many milliseconds it is surely held, whatever happens. Costs no question to anybody. */
  remaining(): number;
  /** Throws `Lost` if it is not held for `need` more milliseconds. Call it before each step that matters. */
  check(need?: number): void;
  /**
   * Stop the work before. Rejects with `Lost` if the lock was lost meanwhile: others may have had it.
   * After done() also with another error: nobody may know that the job is done.
   */
  release(): Promise<void>;
  /** Records that `previous` surely works no more. */
  fenced(): Promise<void>;
  /** Stores a text with the lock, until a later holder stores another. readValue() has it. */
  storeValue(value: string): Promise<void>;
  /** The job of `once` is done, and the release tells the others. Call it last in the block of `await using`. */
  done(): void;
  /** Is shown to whoever asks for the lock. */
  answer(text: string): Promise<void>;
}

/** Waits for the lock. `Busy`: somebody else has it still. */
export function lock(name: string, options?: LockOptions): Promise<Lock>;

/**
 * Does the work under the lock, and gives its result. Rejects with `Lost` if the lock was lost meanwhile.
 * With `once` the job is done when the work has succeeded. If it was done before, gives `undefined` without the work.
 */
export function withLock<Result>(name: string, work: (lock: Lock) => Result | PromiseLike<Result>): Promise<Result>;
export function withLock<Result>(
  name: string, options: LockOptions & {once: string},
  work: (lock: Lock) => Result | PromiseLike<Result>): Promise<Result | undefined>;
export function withLock<Result>(
  name: string, options: LockOptions, work: (lock: Lock) => Result | PromiseLike<Result>): Promise<Result>;

export interface StoredValue {
  readonly value: string;
  /** Of the holder that stored it. */
  readonly token: number;
  /** Which has the lock still. */
  readonly byHolder: boolean;
}

/** The newest that a majority of the lock servers has. `null`: none was ever stored. */
export function readValue(name: string): Promise<StoredValue | null>;

export interface Leader {
  /** What it said of itself with storeValue(). */
  readonly value: string;
  /** Each leader has a higher one than all before. */
  readonly token: number;
}

/** The present leader, then each later one, until `signal`. `null`: nobody, or it has not said yet who it is. */
export function observe(name: string, options?: {signal?: AbortSignal}): AsyncGenerator<Leader | null, never, void>;

/** dex-lock refuses: the message says what is wrong, and `code` is its name in docs/agent.md. */
export class DexLockError extends Error {
  constructor(message: string, code?: string);
  readonly code: string;
}

/** Somebody else has the lock, and had it for as long as was to be waited. */
export class Busy extends DexLockError {}

/** As many as may wait for the lock do so already. */
export class LineFull extends Busy {}

/** The job of `once` is done: there is nothing to do. */
export class AlreadyDone extends DexLockError {}

/** Somebody newer is to have the lock: there is nothing to do. */
export class Superseded extends DexLockError {}

/** Too few lock servers answer. Try again later. */
export class NoMajority extends DexLockError {}

/** The change may or may not have been made. Check before you repeat it. */
export class OutcomeUnknown extends DexLockError {}

/** The lock is not held any more: the work under it must have stopped. */
export class Lost extends DexLockError {}
