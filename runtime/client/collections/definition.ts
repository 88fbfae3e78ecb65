/**
 * The stored definition of a collection: which indexes exist, and their states. Clients only read
 * it, and rely on it for the time of a lease. So each change of a state waits for the leases to end
 * before the next one, and no two clients are more than one state apart.
 */
import { keyToBytes } from "../../../engine/base/bytes.ts";
import { LOGICAL_COUNT, Timestamp } from "../../../engine/base/timestamp.ts";
import type { Backoff } from "../../../engine/client/calls/backoff.ts";
import type { SchemaLease } from "../../../engine/client/calls/schema-leases.ts";
import { ClientError } from "../../../engine/client/errors.ts";
import type { Snapshot } from "../../../engine/client/reads/snapshot.ts";
import type { Cluster } from "../../../engine/client/routing/cluster.ts";
import type { Transaction } from "../../../engine/client/txn/transaction.ts";
import type { TxnClient } from "../../../engine/client/txn/txn-client.ts";
import type { IndexLayout, Layout } from "./layout.ts";
import { firstKey } from "./reads.ts";
import type { MaintenanceOptions } from "./types.ts";

/** Part of the stored format, because all releases that share a collection must agree on it. */
export const LEASE_MS = 1000;
export const LEASE_TIMESTAMPS: bigint = BigInt(LEASE_MS * LOGICAL_COUNT);
const FORMAT = 1;

/** Writers maintain an index in each state. */
type State = "building" | "ready" | "dropping";

export interface StoredIndex {
  readonly name: string;
  readonly key: readonly string[];
  readonly unique: boolean;
  readonly state: State;
  /** The start timestamp of its registration. It tells a new index from a dropped one. */
  readonly id: string;
  /** The latest version of the collection that has built it. */
  readonly version: number;
  /** Earlier versions compute other entries, because a migration changes the indexed elements. */
  readonly minVersion: number;
}

export interface Definition extends SchemaLease {
  /** Undefined before the first write. */
  readonly indexes: readonly StoredIndex[] | undefined;
  /** It is known to be the definition from this timestamp to `readTs`. */
  readonly from: bigint;
}

export const parseJson = (bytes: Uint8Array): any => JSON.parse(Buffer.from(bytes).toString());

function indexesIn(layout: Layout, bytes: Uint8Array): readonly StoredIndex[] {
  const { format, indexes } = parseJson(bytes) as { format: number; indexes: StoredIndex[] };
  if (format === FORMAT) return indexes;
  throw new ClientError("refused", `${layout.title} has format ${format}: upgrade Rutile's client`);
}

export const cachedDefinition = (cluster: Cluster, layout: Layout): Definition | undefined =>
  cluster.schemaLeases.get(layout.records.end) as Definition | undefined;

export async function readDefinition(
  cluster: Cluster,
  layout: Layout,
  snapshot: Snapshot,
  backoff: Backoff,
): Promise<Definition> {
  const key = layout.records.end;
  const readTs = snapshot.timestamp;
  const { notFound, value, commitTs } = await snapshot.getVersion(backoff, key, true);
  // Nobody waits for a client that has found no definition, or has read at the greatest timestamp.
  const isLeased = !notFound && readTs <= cluster.placement.latest;
  const until = Timestamp(isLeased ? readTs + LEASE_TIMESTAMPS : 1n);
  const indexes = notFound ? undefined : indexesIn(layout, value);
  const definition = { indexes, from: commitTs > 0n ? commitTs : readTs, readTs, until };
  if (isLeased) cluster.schemaLeases.set(key, definition);
  return definition;
}

export const storedOf = (indexes: Definition["indexes"], name: string): StoredIndex | undefined =>
  indexes?.find((one) => one.name === name);

/** Why the program cannot maintain `stored`, if it cannot. */
export function mismatchOf(layout: Layout, stored: StoredIndex): string | undefined {
  const { name, key, unique, minVersion } = stored;
  const index = layout.indexes.get(name);
  const drop = `remove the index with dropIndex(client, ${JSON.stringify(name)})`;
  const has = `${layout.title} has the index ${name}`;
  if (index === undefined) return `${has}, which this program lacks: declare it, or ${drop}`;
  if (index.isUnique !== unique || index.types.join() !== key.join())
    return `${has} with the key [${key.join(", ")}] and unique: ${unique}, which this program declares differently: use a new name, or ${drop}`;
  if (layout.version >= minVersion) return undefined;
  return `${has} for version ${minVersion}: upgrade this program, or ${drop}`;
}

export function newIndex(t: Transaction, index: IndexLayout, state: State): StoredIndex {
  const { name, types: key, isUnique: unique } = index;
  const { version } = index.collection;
  return { name, key, unique, state, id: String(t.startTs), version, minVersion: 1 };
}

export type Change = (old: StoredIndex | undefined, t: Transaction) => StoredIndex | undefined;

/** The calls of a connection that wait for a definition. */
export type Waiting = Set<{ readonly layout: Layout }>;

/**
 * Applies `change` to the index `name`, and returns the result. It first creates a missing
 * definition. If there is no record, that has the indexes that all waiting calls declare.
 */
export function changeIndex(
  client: TxnClient,
  layout: Layout,
  options: MaintenanceOptions,
  { name, change, waiting }: { name?: string; change?: Change; waiting?: Waiting },
): Promise<StoredIndex | undefined> {
  const key = keyToBytes(layout.records.end);
  const isCommon = (index: StoredIndex): boolean =>
    [...(waiting ?? [])].every(
      ({ layout: other }) => other.records.end !== layout.records.end || !mismatchOf(other, index),
    );
  return client.transaction(async (t) => {
    const bytes = await t.get(key, options);
    const isNew = bytes === undefined && (await firstKey(t, layout.records, options)) === undefined;
    const declared = isNew ? [...layout.indexes.values()] : [];
    const before = bytes
      ? indexesIn(layout, bytes)
      : declared.map((one) => newIndex(t, one, "ready")).filter(isCommon);
    const old = before.find((one) => one.name === name);
    const changed = change?.(old, t);
    if (bytes !== undefined && JSON.stringify(changed) === JSON.stringify(old)) return old;
    const indexes = [...before.filter((one) => one !== old), ...(changed ? [changed] : [])];
    await t.put(key, JSON.stringify({ format: FORMAT, indexes }));
    return changed;
  }, options);
}
