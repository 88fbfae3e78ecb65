/** Packs the transactional writes of one region and step into log entries. */
import { epochOf } from "../../region/descriptor.ts";
import { sizeOf } from "../../region/propose.ts";
import { type PendingCaller, type Replica, regionId } from "../../region/replica.ts";
import type { KvOperation } from "../../storage/types.ts";
import type { SchedulerTurn } from "./turn.ts";
import { assert } from "../../base/assert.ts";

/**
 * Adds a command's operations. Commands share an entry up to `batchBytes` and are never divided.
 */
export function addToBatch(
  turn: SchedulerTurn,
  replica: Replica,
  operations: readonly KvOperation[],
  caller: PendingCaller,
): void {
  assert(operations.length > 0, "a batch has no empty commands");
  turn.staged.batches ??= new Map();
  const region = regionId(replica);
  const batch = turn.staged.batches.get(region);
  const bytes = sizeOf(operations);
  const entry = batch?.entries.at(-1);
  if (entry === undefined || entry.bytes + bytes > turn.regionConfig.batchBytes) {
    const added = { operations: operations.slice(), callers: [caller], bytes };
    const { version } = epochOf(replica.region);
    if (batch === undefined) turn.staged.batches.set(region, { version, entries: [added] });
    else batch.entries.push(added);
    return;
  }
  for (const operation of operations) entry.operations.push(operation);
  entry.callers.push(caller);
  entry.bytes += bytes;
}
