/**
 * A step of `lockKeys` takes its keys in any order. So a transaction must not have a key both in a
 * step and in a store's queue: the deadlock detector would see it wait while it holds later keys.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import type { Timestamp } from "../../../engine/base/timestamp.ts";

/** A failed step of `lockKeys` whose batches may hold keys, or may still reach their stores. */
export interface AbandonedStep {
  readonly keys: ReadonlySet<Key>;
  readonly forUpdateTs: Timestamp;
  isReleasing: boolean;
}

export class LockOrder {
  /** The keys of the steps that are running. */
  readonly #batched = new Set<Key>();
  /** The keys that a request has waited for. An aborted request stays in its store's queue. */
  readonly #queued = new Set<Key>();
  readonly #abandoned = new Set<AbandonedStep>();

  /** Returns false if one of `keys` must be locked alone. Otherwise `endStep` must follow. */
  beginStep(keys: readonly Key[]): boolean {
    if (keys.some((key) => this.#queued.has(key) || this.#batched.has(key))) return false;
    for (const key of keys) this.#batched.add(key);
    return true;
  }

  endStep(keys: readonly Key[]): void {
    for (const key of keys) this.#batched.delete(key);
  }

  abandon(keys: readonly Key[], forUpdateTs: Timestamp): void {
    this.#abandoned.add({ keys: new Set(keys), forUpdateTs, isReleasing: false });
  }

  /**
   * Releases the abandoned steps that contain `key`, which a request at `forUpdateTs` has found
   * locked. Returns false if the next request must not wait in the store's queue yet.
   */
  async prepareWait(
    key: Key,
    forUpdateTs: Timestamp,
    release: (step: AbandonedStep) => Promise<void>,
  ): Promise<boolean> {
    this.#queued.add(key);
    if (this.#batched.has(key)) return false;
    for (const step of this.#abandoned) {
      if (!step.keys.has(key)) continue;
      if (step.isReleasing || step.forUpdateTs >= forUpdateTs) return false;
      step.isReleasing = true;
      try {
        await release(step);
        this.#abandoned.delete(step);
      } finally {
        step.isReleasing = false;
      }
    }
    return true;
  }
}
