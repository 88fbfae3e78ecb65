/** Refuses to rely on an index of an earlier version whose entries a migration changes. */
import type { Key } from "../../../engine/base/bytes.ts";
import { MAX_TIMESTAMP } from "../../../engine/base/timestamp.ts";
import { ClientError } from "../../../engine/client/errors.ts";
import type { ReadOptions, Snapshot } from "../../../engine/client/reads/snapshot.ts";
import type { Cluster } from "../../../engine/client/routing/cluster.ts";
import { changesEntries } from "./audit.ts";
import type { StoredIndex } from "./definition.ts";
import type { IndexLayout } from "./layout.ts";
import { BATCH_KEYS, readBatch } from "./reads.ts";

export const remedyFor = ({ name }: IndexLayout): string => `call indexes.${name}.build(client)`;

export const changedByMigration = (index: IndexLayout): ClientError =>
  new ClientError(
    "refused",
    `${index.title} is not ready, because a migration changes its entries: ${remedyFor(index)}`,
  );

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
  if (await changesEntries(index, snapshot, pairs, options)) throw changedByMigration(index);
  schemaLeases.set(key, { readTs: snapshot.timestamp, until: MAX_TIMESTAMP });
}
