/** What the transactional writes of one region come to in one step: a few entries of its log. */
import { epochOf } from "../../region/descriptor.ts";
import { sizeOf } from "../../region/propose.ts";
import { type PendingPart, type Replica, regionId } from "../../region/replica.ts";
import type { KvOperation } from "../../storage/types.ts";
import type { StoreTurn } from "../turn.ts";

export interface Batch {
  /** Of the region when the writes were evaluated. */
  readonly version: number;
  readonly entries: BatchEntry[];
}

interface BatchEntry {
  readonly operations: KvOperation[];
  readonly parts: PendingPart[];
  bytes: number;
}

/**
 * Adds what a call has come to in `replica`. It shares an entry with others while that stays below
 * `batchBytes`, and is never torn apart.
 */
export function addToBatch(
  turn: StoreTurn,
  replica: Replica,
  operations: readonly KvOperation[],
  part: PendingPart,
): void {
  turn.staged.batches ??= new Map();
  const region = regionId(replica);
  const batch = turn.staged.batches.get(region) ?? {
    version: epochOf(replica.region).version,
    entries: [],
  };
  turn.staged.batches.set(region, batch);
  const bytes = sizeOf(operations);
  let entry = batch.entries.at(-1);
  if (entry === undefined || entry.bytes + bytes > turn.config.batchBytes) {
    entry = { operations: [], parts: [], bytes: 0 };
    batch.entries.push(entry);
  }
  for (const operation of operations) entry.operations.push(operation);
  entry.parts.push(part);
  entry.bytes += bytes;
}
