/**
 * Divides the keys of a pessimistic `lockKeys` into steps. Applications avoid deadlocks by locking
 * in a fixed order, so a call may wait for a key only while it holds no later one. A step of many
 * keys therefore never waits: it locks all or none. A contended key is locked alone.
 */
import type { Key } from "../../../engine/base/bytes.ts";

/** Fewer keys are locked one by one, which also returns their values. */
export const MIN_STEP_KEYS = 4;
/** This fills the batches that one operation sends at once. */
export const MAX_STEP_KEYS = 8192;

export interface LockSteps {
  /** Locks the key, and waits for other transactions if necessary. */
  lockOne(key: Key): Promise<void>;
  /** Returns false if it has locked none of the keys. */
  tryLockAll(keys: readonly Key[]): Promise<boolean>;
}

/** The first key goes alone, because it may become the primary that all other locks name. */
export async function lockInSteps(keys: readonly Key[], steps: LockSteps): Promise<void> {
  let size = MAX_STEP_KEYS;
  for (let done = 0; done < keys.length;) {
    const step = keys.slice(done, done + size);
    if (done === 0 || step.length < MIN_STEP_KEYS) await steps.lockOne(keys[done++]!);
    else if (await steps.tryLockAll(step)) done += step.length;
    else {
      size = 1;
      continue;
    }
    size = Math.min(2 * size, MAX_STEP_KEYS);
  }
}
