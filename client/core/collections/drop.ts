/**
 * Drops an index under traffic. `definition.ts` explains the states and the leases. A drop
 * 1. makes the index `dropping`, and waits for the leases, so that nobody reads it;
 * 2. removes it from the definition, and waits again, so that nobody writes it;
 * 3. deletes the entries.
 */
import { keyToBytes } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import type { Pair } from "../bytes.ts";
import { deleteByStores } from "../txn/store-deletes.ts";
import type { Transaction } from "../txn/transaction.ts";
import type { TxnClient } from "../txn/txn-client.ts";
import { inBatches } from "./batches.ts";
import { IndexWork } from "./index-work.ts";
import type { Layout } from "./layout.ts";
import type { StoredIndex } from "./stored-index.ts";
import type { MaintenanceOptions } from "./types.ts";

/** What a migration says of the index that it drops. */
export interface PlannedDrop {
  /** Whether the stored index is the planned one, and not one that another call has begun since. */
  readonly isPlanned: (stored: StoredIndex) => boolean;
  /** The index is taken back, so a program that declares it must not count it as dropped. */
  readonly isForgotten?: boolean;
}

/** The program need not declare the index `name`. */
export const dropIndex = (
  client: TxnClient,
  layout: Layout,
  name: string,
  options: MaintenanceOptions = {},
): Promise<void> => drop(new IndexWork(client, layout, name, options), { isPlanned: () => true });

/** Ends as soon as another call registers the index anew, whose build removes the old entries. */
export async function dropAsPlanned(work: IndexWork, planned: PlannedDrop): Promise<void> {
  try {
    await drop(work, planned);
  } catch (error) {
    if (!work.isOvertaken(error)) throw error;
  }
}

async function drop(work: IndexWork, { isPlanned, isForgotten }: PlannedDrop): Promise<void> {
  const { layout, name } = work;
  const dropping = await work.change((old) => {
    if (old !== undefined && !isPlanned(old)) throw work.overtaken();
    return old && { ...old, state: "dropping", builder: undefined };
  }, isForgotten);
  if (dropping !== undefined) await work.waitForLeases();
  await work.change((old) => {
    if (old !== undefined && old.id !== dropping?.id) throw work.overtaken();
    return undefined;
  }, isForgotten);
  await work.waitForLeases();
  for (const range of [layout.entriesOf(name), layout.notesOf(name)]) await removeAll(work, range);
  await work.client.delete(work.progressKey, work.options);
}

/** Deletes all keys of `range`, while the index is absent. */
function removeAll(work: IndexWork, range: KeyRange): Promise<number> {
  const { client, options } = work;
  const remove = async (t: Transaction, pairs: readonly Pair[]): Promise<number> => {
    await work.requireId(t, undefined);
    for (const { key } of pairs) await t.delete(keyToBytes(key));
    return pairs.length;
  };
  return deleteByStores(range, {
    transact: (body, retry) => client.transaction(body, retry),
    options,
    inBatches: (rest) => inBatches(client, rest, options, remove),
    accepts: (t) => work.requireId(t, undefined).then(() => true),
  });
}
