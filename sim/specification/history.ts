/** What the callers of one run have asked and been told, in the order in which the calls ended. */
import type { TransactionOptions } from "../../client/core/writes/transaction-options.ts";

/** Watches take a second each, and a bound holds only for keys that nobody else locks. */
export type Role = "calls" | "watches" | "own keys";

/** `start` and `end` count the entries that the history had then. The times are true Unix times. */
export interface Span {
  readonly start: number;
  readonly startMs: number;
  end: number;
  endMs: number;
}

/** A field is undefined if the call does not return it. */
export interface Pair {
  readonly key: string;
  readonly value?: string | undefined;
  /** 0 for never. */
  readonly expiresAtMs?: number | undefined;
  readonly commitTs?: bigint | undefined;
}

/** A committed put or delete. */
export interface Version extends Pair {
  readonly expiresAtMs: number;
  readonly commitTs: bigint;
}

/** One that lists its `keys` spares the model a search of all. */
export type Selection = ((key: string) => boolean) & { readonly keys?: readonly string[] };

export const only = (keys: readonly string[]): Selection =>
  Object.assign((key: string) => keys.includes(key), { keys });

/** The timestamp of a read if the caller knows it, and the call that took it if it was new. */
export type Instant =
  { readonly ts: bigint; readonly span?: Span } | { readonly ts?: undefined; readonly span: Span };

export interface Write {
  /** Undefined for a delete. */
  readonly value: string | undefined;
  readonly expires: boolean;
  /** A delete of what the transaction has inserted need not leave a version. */
  readonly isOptional: boolean;
}

export interface Read {
  readonly type: "read";
  readonly what: string;
  readonly at: Instant;
  readonly has: Selection;
  readonly seen: readonly Pair[];
  readonly reverse?: boolean | undefined;
  /** A limit, a `break` or an error has ended the scan. */
  readonly isPartial?: boolean;
  readonly ignoresLocks?: boolean | undefined;
  /** The writes of its transaction so far. */
  readonly own?: ReadonlyMap<string, Write> | undefined;
}

/** What has happened to a caller since a moment, on the keys that `has` selects. */
export interface Causes {
  /** A lock of it has expired, a request for one was lost, or its region has changed. */
  mayHaveLostLock(has: Selection): boolean;
  /** A store has reported a lock to it, or a version was committed or may have expired. */
  hasMetWrite(has: Selection): boolean;
}

/** The keys on which a call may conflict with others, in any of its attempts. Mutable. */
export interface Claim {
  /** The keys that the call writes or locks. */
  readonly keys: Set<string>;
  /** The call's serializable reads, or the range that it deletes. */
  readonly ranges: Selection[];
  /** When its current attempt began, and what has happened since, if the host knows that. */
  startMs: number;
  causes?: Causes | undefined;
  endMs: number;
  /** The longest life of its values: an expiry is a change too. */
  lifeMs: number;
  /** A later attempt may meet the locks of an earlier one. */
  isRepeated: boolean;
}

/** One run of a transaction. Mutable until it enters the history. */
export interface Attempt {
  readonly type: "attempt";
  readonly what: string;
  readonly options: TransactionOptions;
  readonly span: Span;
  readonly claim: Claim;
  readonly startTs: bigint | undefined;
  readonly reads: Read[];
  readonly writes: Map<string, Write>;
  /** By key, from the first call that asked for its lock to the first that succeeded. */
  readonly locks: Map<string, Span>;
  /** What it has learned under its locks, and the keys that its inserts need to be absent. */
  readonly conditions: Map<string, Read>;
  /** The keys of its reads, also of those that have failed. */
  readonly requested: Selection[];
  /** The number of entries when its commit began, if the caller knows that. */
  commitStart?: number;
  outcome: "committed" | "failed" | "unknown";
  commitTs: bigint | undefined;
}

export interface RangeDeletion {
  readonly type: "deleteRange";
  readonly what: string;
  readonly span: Span;
  readonly has: Selection;
  readonly result: number | "failed" | "unknown";
}

export interface Change extends Pair {
  readonly previous: string | undefined;
}

export interface Watch {
  readonly type: "watch";
  readonly what: string;
  readonly from: Instant | undefined;
  readonly has: Selection;
  /** The events, without the snapshot. */
  readonly events: readonly { readonly commitTs: bigint; readonly changes: readonly Change[] }[];
}

/** A flashback that began after `low`. By `high`, its keys were as at `ts` again. */
export interface Flashback extends Readonly<Record<"ts" | "low" | "high", bigint>> {
  readonly type: "flashback";
  readonly what: string;
  readonly has: Selection;
}

/** A new timestamp. */
export interface Stamp {
  readonly type: "timestamp";
  readonly what: string;
  readonly ts: bigint;
  readonly span: Span;
}

export type Entry = Stamp | Read | Attempt | RangeDeletion | Watch | Flashback;

/** A read or a watch begins now, or at or just before the last commit or expiry. */
export const MOMENTS = ["now", "commit", "before commit", "expiry", "before expiry"] as const;
/** `first` is the least timestamp. */
export type Moment = (typeof MOMENTS)[number] | "first";

/** A timestamp is Unix milliseconds above an 18-bit counter. */
export const timeOf = (ts: bigint): number => Number(ts >> 18n);
export const timestampAt = (ms: number): bigint => BigInt(ms) << 18n;

const RECENT_EXPIRIES = 16;

export class History {
  readonly entries: Entry[] = [];
  /** Also of calls that have not ended. */
  readonly claims: Claim[] = [];
  /** By value, which is unique if it expires: its `expireInMs`, and the call that wrote it. */
  readonly lives: Map<string, { readonly ms: number; readonly span: Span }> = new Map();
  /** The prefixes below which only these callers write. */
  readonly roots: Set<string> = new Set();
  /** Other keys that they have read. */
  readonly foreign: Set<string> = new Set();
  /** The timestamps of another cluster. The host checks that nobody reads or locks at one. */
  foreignTimestamps: ReadonlySet<bigint> = new Set();
  /** A flashback makes its regions refuse all calls for a while. */
  hasFlashback = false;
  /** The greatest new timestamp. */
  latest = 0n;
  #lastCommit: bigint | undefined;
  #expiries: number[] = [];

  /** Whether nobody else writes any key, so that a range needs no bounds. */
  get hasAllKeys(): boolean {
    return this.roots.has("");
  }

  add(entry: Entry): void {
    if (entry.type === "timestamp" && this.foreignTimestamps.has(entry.ts)) return;
    this.entries.push(entry);
    if (entry.type === "timestamp" && entry.ts > this.latest) this.latest = entry.ts;
    if (entry.type === "attempt") this.#lastCommit = entry.commitTs ?? this.#lastCommit;
    if (entry.type !== "read") return;
    for (const { expiresAtMs: ms = 0 } of entry.seen) {
      if (ms > 0 && !this.#expiries.includes(ms))
        this.#expiries = [...this.#expiries.slice(-RECENT_EXPIRIES), ms];
    }
  }

  /** Undefined for now. */
  timestampOf(moment: Moment | bigint): bigint | undefined {
    if (typeof moment === "bigint") return moment;
    if (moment === "now") return undefined;
    if (moment === "first") return 1n;
    const ts = moment.endsWith("commit")
      ? this.#lastCommit
      : this.#expiries.map(timestampAt).findLast((edge) => edge <= this.latest);
    if (ts === undefined || ts > this.latest) return undefined;
    return moment.startsWith("before") ? ts - 1n : ts;
  }
}
