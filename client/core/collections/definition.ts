/**
 * Reads and changes the stored definition of a collection, which lists its indexes.
 *
 * **The problem.** An index is exact only if every writer maintains it, but processes of different
 * releases declare different indexes. If each write locked the definition, all writes would
 * conflict there.
 *
 * **The lease.** A client that has read the definition at the timestamp R relies on it up to R plus
 * `LEASE_MS`, as with TiDB's schema lease. A later commit reads the definition again at its commit
 * timestamp (`relied-definitions.ts`). Whoever changes the state of an index waits for all earlier
 * leases to end before the next step (`maintenance.ts`).
 *
 * **Invariants.**
 * 1. An index goes from absent to `building` to `ready`, and through `dropping` back to absent.
 *    Clients with valid leases differ at most in whether a step of that path has happened.
 * 2. A transaction that writes a record maintains every index of its definition, in any state. If
 *    its program cannot, the write is refused.
 * 3. Therefore a ready index has exactly the entries of the live records at every timestamp, and a
 *    ready unique index has at most one record for each value. The exceptions are stored too: the
 *    mark of a spoiled index (`marks.ts`), and the notes of duplicates (`maintenance.ts`).
 *
 * **A deleted definition.** Whoever deletes all keys, as tests do, waits for no lease, and the next
 * writer may define other indexes at once. So a call relies on a lease from before its own
 * timestamp only if it meets a record that is at least as old as the lease: the deletion would
 * have removed that record. Otherwise it reads the definition again.
 */
import { assert } from "../../../engine/base/assert.ts";
import { type Key, keyAfter, keyToBytes } from "../../../engine/base/bytes.ts";
import { LOGICAL_COUNT, Timestamp } from "../../../engine/base/timestamp.ts";
import type { Backoff } from "../calls/backoff.ts";
import type { SchemaLease } from "../calls/schema-leases.ts";
import type { StoredPair } from "../reads/internals.ts";
import type { ReadOptions, Snapshot } from "../reads/snapshot.ts";
import type { Cluster } from "../routing/cluster.ts";
import type { Transaction } from "../txn/transaction.ts";
import type { RetryOptions, TxnClient } from "../txn/txn-client.ts";
import { isExact } from "./audit.ts";
import { firstKey, type Reader, stepOptions } from "./batches.ts";
import type { IndexLayout, Layout } from "./layout.ts";
import { refuseNesting } from "./nesting.ts";
import { decodeDefinition, encodeDefinition, newIndex } from "./stored-index.ts";
import { type StoredDefinition, type StoredIndex, storedOf } from "./stored-index.ts";

/** Part of the stored format, because all releases that share a collection must agree on it. */
export const LEASE_MS = 1000;
export const LEASE_TIMESTAMPS: bigint = BigInt(LEASE_MS * LOGICAL_COUNT);

const MAX_DROPPED = 64;

export interface Definition extends SchemaLease {
  /** Undefined before the first write. */
  readonly indexes: readonly StoredIndex[] | undefined;
  readonly dropped?: StoredDefinition["dropped"];
  /** The definition is known to hold from this timestamp to `readTs`. */
  readonly from: bigint;
}

/** Returns the new state of an index, or undefined to remove it. */
export type IndexChange = (old: StoredIndex | undefined, t: Transaction) => StoredIndex | undefined;

interface NamedChange {
  readonly name: string;
  readonly change: IndexChange;
  /** If the index is absent afterwards, it is as if it had never been stored. */
  readonly isForgotten?: boolean;
}

/** Only plain writes rely on the absence of a definition (`plain-writes.ts`). */
export function cachedDefinition(cluster: Cluster, layout: Layout): Definition | undefined {
  const cached = cluster.schemaLeases.get(layout.definitionKey) as Definition | undefined;
  return cached?.indexes && cached;
}

/** Whether another client may have deleted the definition between its read and `timestamp`. */
export const mayBeDeleted = ({ ports }: Cluster, lease: Definition, timestamp: bigint): boolean =>
  ports.isOnlyClient !== true && lease.readTs < timestamp;

/** Whether `record` shows that the collection has not been deleted since `lease` was read. */
export function predates(record: StoredPair | undefined, lease: Definition): boolean {
  const commitTs = record?.commitTs ?? 0n;
  return commitTs > 0n && commitTs <= lease.readTs;
}

/** Reads the definition at the timestamp of `snapshot`, and caches it. */
export async function readDefinition(
  cluster: Cluster,
  layout: Layout,
  snapshot: Snapshot,
  backoff: Backoff,
): Promise<Definition> {
  const key = layout.definitionKey;
  const readTs = snapshot.timestamp;
  const { notFound, value, commitTs } = await snapshot.getVersion(backoff, key, true);
  // Nobody waits for a client that has found no definition, or has read at the greatest timestamp.
  const isLeased = !notFound && readTs <= cluster.placement.latest;
  const until = Timestamp(isLeased ? readTs + LEASE_TIMESTAMPS : 1n);
  const stored = notFound ? { indexes: undefined } : decodeDefinition(layout.title, value);
  const definition = { ...stored, from: commitTs > 0n ? commitTs : readTs, readTs, until };
  if (isLeased) cluster.schemaLeases.set(key, definition);
  return definition;
}

/** Stores a definition unless there is one. It has only initial indexes that `accepts` allows. */
export function createDefinition(
  client: TxnClient,
  layout: Layout,
  options: RetryOptions,
  accepts: (index: StoredIndex) => boolean,
): Promise<void> {
  const key = keyToBytes(layout.definitionKey);
  return client.transaction(
    async (t) => {
      if ((await t.get(key, options)) !== undefined) return;
      const indexes = (await initialIndexes(t, layout, options)).filter(accepts);
      await t.put(key, encodeDefinition({ indexes }));
    },
    { ...options, isolation: "snapshot" },
  );
}

/**
 * Applies `change` to the index `name`, and returns the result. It creates a missing definition.
 */
export function changeIndex(
  client: TxnClient,
  layout: Layout,
  options: RetryOptions,
  { name, change, isForgotten }: NamedChange,
): Promise<StoredIndex | undefined> {
  const key = keyToBytes(layout.definitionKey);
  return client.transaction(async (t) => {
    const bytes = await t.get(key, options);
    const { indexes: before, dropped = [] }: StoredDefinition = bytes
      ? decodeDefinition(layout.title, bytes)
      : { indexes: await initialIndexes(t, layout, options) };
    const old = storedOf(before, name);
    const changed = change(old, t);
    assert(isStep(old, changed), "an index changes its state by one step");
    const others = before.filter((one) => one !== old);
    const staysDropped = changed === undefined && (old?.unique ?? true) && isForgotten !== true;
    const encoded = encodeDefinition({
      indexes: changed ? [...others, changed] : others,
      dropped: [...dropped.filter((one) => one !== name), ...(staysDropped ? [name] : [])].slice(
        -MAX_DROPPED,
      ),
    });
    const isSame = JSON.stringify(changed) === JSON.stringify(old);
    if (bytes !== undefined && isSame && staysDropped === dropped.includes(name)) return old;
    await t.put(key, encoded);
    return changed;
  }, options);
}

/**
 * The declared indexes that are exact although no definition is stored, and are not staged. Records
 * without entries are those of a subspace. Records with entries come from writes that have
 * overlapped a deletion of all keys, so they are few.
 */
export async function exactWithoutDefinition(
  reader: Reader,
  layout: Layout,
  options: ReadOptions,
): Promise<readonly IndexLayout[]> {
  const isEmpty = (await firstKey(reader, layout.records, options)) === undefined;
  const inForce = [...layout.indexes.values()].filter(({ isStaged }) => !isStaged);
  if (isEmpty) return inForce;
  const entries = {
    start: keyAfter(layout.definitionKey),
    end: `${layout.records.start}\xff` as Key,
  };
  if ((await firstKey(reader, entries, options)) === undefined) return [];
  const exact: IndexLayout[] = [];
  for (const index of inForce) if (await isExact(index, reader, options)) exact.push(index);
  return exact;
}

async function initialIndexes(
  t: Transaction,
  layout: Layout,
  options: ReadOptions,
): Promise<readonly StoredIndex[]> {
  await refuseNesting(t, layout, stepOptions(options));
  const exact = await exactWithoutDefinition(t, layout, options);
  return exact.map((index) => newIndex(index, t.startTs, "ready"));
}

/** Invariant 1. A build that begins anew registers a new id in the state `building`. */
function isStep(old: StoredIndex | undefined, next: StoredIndex | undefined): boolean {
  if (next === undefined) return old === undefined || old.state === "dropping";
  if (next.id !== old?.id) return next.state === "building";
  return next.state === old.state || next.state === "dropping" || old.state === "building";
}
