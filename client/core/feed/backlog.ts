/**
 * The commits that a consumer has received and not yet delivered. They arrive in any order and may
 * repeat. When they exceed their memory, some are evicted for the caller to store, or the later
 * ones are dropped and fetched again. A sample of the dropped timestamps then ends each further
 * pass at what will fit, so that a change is received about twice, however large the backlog is.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import { MAX_TIMESTAMP, maxTimestamp, Timestamp } from "../../../engine/base/timestamp.ts";

export interface FeedChange {
  readonly key: Key;
  /** Undefined for a delete. */
  readonly value: Uint8Array | undefined;
  /** Undefined if the key was absent, or if old values are not asked for. */
  readonly previous: Uint8Array | undefined;
  /** When `value` and `previous` expire; 0 or absent for never. */
  readonly expiresAtMs?: number;
  readonly previousExpiresAtMs?: number;
}

/** Transactions whose commit timestamps were calculated may share one. */
export interface FeedCommit {
  readonly commitTs: Timestamp;
  /** The changes, in key order. */
  readonly changes: readonly FeedChange[];
}

interface Commit {
  readonly changes: Map<Key, FeedChange>;
  bytes: number;
}

const CHANGE_BYTES = 320;
/** A pass is planned to fill at most half of the memory, which has at least so many samples. */
const SAMPLES_PER_PASS = 16;
/** The passes of watches that share their memory are much smaller. */
const MAX_SAMPLE_BYTES = 128 << 10;
/** Above it the later half is forgotten, and is sampled again by the last pass. */
const MAX_SAMPLES = 1 << 18;

export const bytesOfChange = ({ key, value, previous }: FeedChange): number =>
  CHANGE_BYTES + key.length + (value?.length ?? 0) + (previous?.length ?? 0);

const ascending = (a: bigint, b: bigint): number => (a < b ? -1 : Number(a > b));

export class Backlog {
  bytes = 0;
  /** Commits above it are not kept. */
  horizon: Timestamp = MAX_TIMESTAMP;
  /** The horizon at the start of the pass. Stores need not send commits above it. */
  passEnd: Timestamp = MAX_TIMESTAMP;
  readonly #commits = new Map<Timestamp, Commit>();
  readonly #limitBytes: number;
  /** Timestamps of dropped changes. Each stands for the same number of bytes. */
  #samples: Timestamp[] = [];
  readonly #sampleBytes: number;
  #unsampledBytes = 0;
  /** The resolved commits that `take` has left, the earliest last. */
  #due: [Timestamp, Commit][] = [];

  constructor(limitBytes: number) {
    this.#limitBytes = limitBytes;
    this.#sampleBytes = Math.min(MAX_SAMPLE_BYTES, Math.ceil(limitBytes / 2 / SAMPLES_PER_PASS));
  }

  /** Nothing may be added while this is true. */
  get hasDue(): boolean {
    return this.#due.length > 0;
  }

  add(commitTs: Timestamp, change: FeedChange): void {
    if (commitTs > this.horizon) return this.#sample(commitTs, bytesOfChange(change));
    const commit: Commit = this.#commits.get(commitTs) ?? { changes: new Map(), bytes: 0 };
    if (commit.changes.has(change.key)) return;
    this.#commits.set(commitTs, commit);
    commit.changes.set(change.key, change);
    commit.bytes += bytesOfChange(change);
    this.bytes += bytesOfChange(change);
  }

  /** Removes and returns the commits up to `resolvedTs` in order, until they have `maxBytes`. */
  take(resolvedTs: Timestamp, maxBytes: number = Infinity): FeedCommit[] {
    if (!this.hasDue) this.#due = this.#sorted(resolvedTs).reverse();
    const taken: FeedCommit[] = [];
    for (const before = this.bytes; this.hasDue && before - this.bytes < maxBytes;) {
      const [commitTs, { changes, bytes }] = this.#due.pop()!;
      this.#commits.delete(commitTs);
      this.bytes -= bytes;
      taken.push({
        commitTs,
        changes: [...changes.values()].sort((a, b) => (a.key < b.key ? -1 : 1)),
      });
    }
    return taken;
  }

  /** Removes and returns at least `bytes` of changes, in order. Its commits may be incomplete. */
  evict(bytes: number): FeedCommit[] {
    const evicted = new Backlog(bytes);
    for (const [commitTs, commit] of this.#commits) {
      for (const change of commit.changes.values()) {
        if (evicted.bytes >= bytes) break;
        evicted.add(commitTs, change);
        commit.changes.delete(change.key);
        commit.bytes -= bytesOfChange(change);
      }
      if (commit.changes.size > 0) break;
      this.#commits.delete(commitTs);
    }
    this.bytes -= evicted.bytes;
    return evicted.take(MAX_TIMESTAMP);
  }

  /** Keeps the first commit and all that fit into `keptBytes`, and lowers the horizon. */
  cut(keptBytes: number): void {
    this.#due = [];
    let total = 0;
    for (const [i, [commitTs, { bytes }]] of this.#sorted(MAX_TIMESTAMP).entries()) {
      total += bytes;
      if (i === 0 || total <= keptBytes) this.horizon = commitTs;
      else {
        this.#commits.delete(commitTs);
        this.bytes -= bytes;
        this.#sample(commitTs, bytes);
      }
    }
  }

  /** Raises the horizon, once all commits up to it are taken. */
  startPass(passBytes: number = Infinity): void {
    const count = Math.ceil(Math.min(passBytes, this.#limitBytes / 2) / this.#sampleBytes);
    const samples = this.#samples.filter((ts) => ts > this.horizon).sort(ascending);
    const [first = MAX_TIMESTAMP, next] = [samples[0], samples[count]];
    const end = next === undefined ? MAX_TIMESTAMP : maxTimestamp(first, Timestamp(next - 1n));
    this.horizon = this.passEnd = end;
    this.#samples = samples.filter((ts) => ts > end);
  }

  #sample(commitTs: Timestamp, bytes: number): void {
    // An earlier pass has sampled these. Only older stores send them.
    if (commitTs > this.passEnd) return;
    const step = this.#sampleBytes;
    this.#unsampledBytes += Math.min(bytes, this.#limitBytes);
    for (; this.#unsampledBytes >= step; this.#unsampledBytes -= step) this.#samples.push(commitTs);
    if (this.#samples.length > MAX_SAMPLES) this.#samples.sort(ascending).length = MAX_SAMPLES / 2;
  }

  #sorted(upTo: Timestamp): [Timestamp, Commit][] {
    return [...this.#commits].filter(([ts]) => ts <= upTo).sort(([a], [b]) => ascending(a, b));
  }
}
