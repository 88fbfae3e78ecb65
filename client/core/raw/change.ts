/** What a raw write does to one key, and the one change that has the effect of several in a row. */
import { equalBytes, type Key } from "../../../engine/base/bytes.ts";

export interface Change {
  readonly key: Key;
  /** Undefined for a deletion. */
  readonly value: Uint8Array | undefined;
  readonly ttl: bigint;
  /** Set for a compare-and-swap: the value that it expects. */
  readonly expected: { readonly value: Uint8Array | undefined } | undefined;
}

export interface Swap {
  /** Whether the new value is there now. */
  readonly swapped: boolean;
  /** The value before the call, or undefined if the key did not exist. */
  readonly previous: Uint8Array | undefined;
}

/** Consecutive changes of one key, which take effect together. */
export interface Combination {
  /** What is sent for them. */
  readonly change: Change;
  /** The outcome of each, provided that `change` is written. A put or a deletion always swaps. */
  readonly outcomes: readonly Swap[];
}

/** No store refuses two smaller values for their size: a Raft entry may have 1 MiB or more. */
const LARGE_BYTES = 256 << 10;

/**
 * Combines as many of the first `changes` as possible, and at least one. After a put or a deletion
 * the value is known, so every change can follow. After a compare-and-swap only others can, because
 * a put must not fail as `undetermined` with it. A combination never hides a change that a store
 * might refuse.
 */
export function combine(changes: readonly Change[]): Combination {
  const { expected } = changes[0]!;
  const outcomes: Swap[] = [];
  let value = expected?.value;
  let written = changes[0]!;
  let sent = written;
  let count = 0;
  let hasTtl = false;
  let largest = 0;
  for (const change of changes) {
    if (expected !== undefined && change.expected === undefined) break;
    const swapped = change.expected === undefined || isSame(change.expected.value, value);
    outcomes.push({ swapped, previous: value });
    if (swapped) {
      written = change;
      value = change.value;
      hasTtl ||= change.ttl > 0n;
      largest = Math.max(largest, largeBytesOf(change));
    }
    if ((hasTtl && written.ttl === 0n) || largeBytesOf(written) < largest) continue;
    sent = written;
    count = outcomes.length;
  }
  outcomes.length = count;
  return { change: { ...sent, expected }, outcomes };
}

/** Whether a store that has refused `refused`, for whatever reason, would refuse `change` too. */
export const isRefusedLike = (change: Change, refused: Change): boolean =>
  (change.ttl > 0n || refused.ttl === 0n) && largeBytesOf(change) >= largeBytesOf(refused);

export const isSame = (a: Uint8Array | undefined, b: Uint8Array | undefined): boolean =>
  a === undefined || b === undefined ? a === b : equalBytes(a, b);

function largeBytesOf({ value }: Change): number {
  const bytes = value?.length ?? 0;
  return bytes < LARGE_BYTES ? 0 : bytes;
}
