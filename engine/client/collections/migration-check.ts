/** Refuses to rely on an index of an earlier version whose entries a migration changes. */
import type { Key } from "../../base/bytes.ts";
import { MAX_TIMESTAMP } from "../../base/timestamp.ts";
import type { Pair } from "../bytes.ts";
import { ClientError } from "../errors.ts";
import type { ReadOptions, Snapshot } from "../reads/snapshot.ts";
import type { Cluster } from "../routing/cluster.ts";
import { changesEntries } from "./audit.ts";
import { BATCH_KEYS, readBatch } from "./batches.ts";
import { callBuild } from "./errors.ts";
import type { IndexLayout } from "./layout.ts";
import type { StoredIndex } from "./stored-index.ts";

export const changedByMigration = (index: IndexLayout): ClientError =>
  new ClientError(
    "refused",
    `${index.title} is not ready, because a migration changes its entries: ` +
      `${callBuild(index)}, or drop it if another index replaces it`,
  );

/** A record that this version rejects fails its own reads, and must not fail those of others. */
function isReadable(index: IndexLayout, { key, value }: Pair): boolean {
  try {
    index.entriesOf(key, index.collection.codec.decode(key, value));
    return true;
  } catch {
    return false;
  }
}

/** No function can be compared with another, so each connection tries the first records once. */
export async function checkMigration(
  cluster: Cluster,
  index: IndexLayout,
  { id }: StoredIndex,
  snapshot: Snapshot,
  options: ReadOptions,
): Promise<void> {
  const { schemaLeases } = cluster;
  const layout = index.collection;
  const key = `${layout.progressKeyOf(index.name)} ${id} ${layout.version}` as Key;
  if (schemaLeases.get(key) !== undefined) return;
  const { pairs } = await readBatch(snapshot, layout.records, { ...options, limit: BATCH_KEYS });
  const readable = pairs.filter((record) => isReadable(index, record));
  if (await changesEntries(index, snapshot, readable, options)) throw changedByMigration(index);
  schemaLeases.set(key, { readTs: snapshot.timestamp, until: MAX_TIMESTAMP });
}
