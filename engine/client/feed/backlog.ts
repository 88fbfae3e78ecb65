/**
 * The commits that a consumer has received and not yet delivered. They arrive in any order and may
 * repeat. When they exceed their memory, the later ones are dropped, to be fetched again.
 */
import type { Key } from "../../base/bytes.ts";
import { MAX_TIMESTAMP, type Timestamp } from "../../base/timestamp.ts";

export interface FeedChange {
  readonly key: Key;
  /** Undefined for a delete. */
  readonly value: Uint8Array | undefined;
  /** Undefined if the key was absent, or if old values are not asked for. */
  readonly previous: Uint8Array | undefined;
}

/** Transactions whose commit timestamps were calculated may share one. */
export interface FeedCommit {
  readonly commitTs: Timestamp;
  /** In key order. */
  readonly changes: readonly FeedChange[];
}

interface Commit {
  readonly changes: Map<Key, FeedChange>;
  bytes: number;
}

const CHANGE_BYTES = 320;

export const bytesOfChange = ({ key, value, previous }: FeedChange): number =>
  CHANGE_BYTES + key.length + (value?.length ?? 0) + (previous?.length ?? 0);

export class Backlog {
  bytes = 0;
  /** Commits above it are not kept. */
  horizon: Timestamp = MAX_TIMESTAMP;
  readonly #commits = new Map<Timestamp, Commit>();

  add(commitTs: Timestamp, change: FeedChange): void {
    const commit: Commit = this.#commits.get(commitTs) ?? { changes: new Map(), bytes: 0 };
    if (commit.changes.has(change.key)) return;
    this.#commits.set(commitTs, commit);
    commit.changes.set(change.key, change);
    commit.bytes += bytesOfChange(change);
    this.bytes += bytesOfChange(change);
  }

  /** Removes and returns the commits up to `resolvedTs`, in order. */
  take(resolvedTs: Timestamp): FeedCommit[] {
    return this.#sorted(resolvedTs).map(([commitTs, { changes, bytes }]) => {
      this.#commits.delete(commitTs);
      this.bytes -= bytes;
      return { commitTs, changes: [...changes.values()].sort((a, b) => (a.key < b.key ? -1 : 1)) };
    });
  }

  /**
   * Keeps the first commit and as many more as fit into `limit`, and lowers the horizon to them.
   */
  cut(limit: number): void {
    let total = 0;
    for (const [i, [commitTs, { bytes }]] of this.#sorted(MAX_TIMESTAMP).entries()) {
      total += bytes;
      if (i === 0 || total <= limit) this.horizon = commitTs;
      else {
        this.#commits.delete(commitTs);
        this.bytes -= bytes;
      }
    }
  }

  #sorted(upTo: Timestamp): [Timestamp, Commit][] {
    return [...this.#commits].filter(([ts]) => ts <= upTo).sort(([a], [b]) => (a < b ? -1 : 1));
  }
}
