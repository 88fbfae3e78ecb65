/**
 * TiDB's schema lease. A client may rely on a definition that it has read for commits up to a later
 * timestamp, and whoever changes the definition waits until the oracle has passed that timestamp.
 * This file has the leases of one connection. See docs/design/collections.md.
 */
import { inRange, type Key } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import type { Timestamp } from "../../../engine/base/timestamp.ts";
import type { Backoff } from "./backoff.ts";

export interface SchemaLease {
  /** The timestamp at which the definition was read. */
  readonly readTs: Timestamp;
  /** The last timestamp that it covers. */
  readonly until: Timestamp;
}

/** A definition on which the writes of a transaction rely. */
export interface CommitCondition {
  readonly lease: SchemaLease;
  /**
   * Runs for a commit beyond the lease, when all keys are prewritten. Throws to forbid it, or
   * returns a lease from `commitTs` on.
   */
  readonly validate: (backoff: Backoff, commitTs: Timestamp) => Promise<SchemaLease>;
}

const MAX_LEASES = 4096;

export class SchemaLeases {
  #revokedBefore = 0n;
  readonly #byKey = new Map<Key, SchemaLease>();
  readonly #commits = new Set<Promise<unknown>>();

  get(key: Key): SchemaLease | undefined {
    return this.#byKey.get(key);
  }

  /** Also true of a lease that an old snapshot has read after the call of `revoke`. */
  isRevoked(lease: SchemaLease): boolean {
    return lease.readTs < this.#revokedBefore;
  }

  /** Keeps the lease that lasts longer. */
  set(key: Key, lease: SchemaLease): void {
    if (this.isRevoked(lease) || lease.until < (this.get(key)?.until ?? 0n)) return;
    this.#byKey.delete(key);
    this.#byKey.set(key, lease);
    if (this.#byKey.size > MAX_LEASES) this.#byKey.delete(this.#byKey.keys().next().value!);
  }

  /** For the keys of a commit. A test that deletes all keys also deletes the definitions. */
  forget(writes: readonly (readonly [Key, unknown])[]): void {
    if (this.#byKey.size > 0) for (const [key] of writes) this.#byKey.delete(key);
  }

  forgetRange({ start, end }: KeyRange): void {
    for (const key of this.#byKey.keys()) if (inRange(key, start, end)) this.#byKey.delete(key);
  }

  /** Makes `revoke` wait for a commit that relies on a lease. It must not reject. */
  addCommit(commit: Promise<unknown>): void {
    this.#commits.add(commit);
    void commit.then(() => this.#commits.delete(commit));
  }

  /** The only client of a database need not wait for the clock, which a test may have stopped. */
  async revoke(before: Timestamp): Promise<void> {
    if (before > this.#revokedBefore) this.#revokedBefore = before;
    this.#byKey.clear();
    await Promise.all(this.#commits);
  }
}
