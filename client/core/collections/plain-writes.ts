/**
 * Keeps writes that know nothing of indexes, such as those of a subspace, out of a collection that
 * has some. Such a write relies on the definition under a lease, as a collection's own does
 * (`definition.ts`), and so costs at most two reads a second for each prefix.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import { Timestamp } from "../../../engine/base/timestamp.ts";
import { PROBE_SOURCE } from "../../../engine/protocol/request-source.ts";
import { keyText } from "../bytes.ts";
import type { Backoff } from "../calls/backoff.ts";
import type { SchemaLease } from "../calls/schema-leases.ts";
import { ClientError } from "../errors.ts";
import type { ReadOptions, Snapshot } from "../reads/snapshot.ts";
import type { TransactionInternals } from "../txn/internals.ts";
import { stepOptions } from "./batches.ts";
import { stateOf } from "./connection-state.ts";
import { type Definition, LEASE_TIMESTAMPS } from "./definition.ts";
import { definitionKeyOf } from "./layout.ts";
import { unlessDenied } from "./nesting.ts";
import { isFresh, newestSnapshot } from "./relied-definitions.ts";
import { ignoringLocks } from "./samples.ts";
import { decodeDefinition, isDefinition } from "./stored-index.ts";

/** The checks of one transaction by their prefix. A check that has passed is undefined. */
const CHECKS: unique symbol = Symbol("plain writes");
type Parts = TransactionInternals & { [CHECKS]?: Map<Key, Promise<void> | undefined> };

/** Under this lease, a commit reads the definition at its own timestamp. */
const NO_LEASE: SchemaLease = { readTs: Timestamp(0n), until: Timestamp(1n) };

export const bypassError = (harm: string): ClientError =>
  new ClientError(
    "misuse",
    `this call of a subspace would ${harm}: use that collection. ` +
      "To delete a whole collection with its indexes, call client.deleteRange with its prefix",
  );

/**
 * Lets the transaction commit only while no collection with `prefix` has an index. Returns the read
 * of the definition, if one is needed. The write need not wait for it to enter the buffer.
 */
export function relyOnNoIndex(
  parts: Parts,
  prefix: Key,
  options: ReadOptions,
): Promise<void> | undefined {
  const checks = (parts[CHECKS] ??= new Map());
  if (checks.has(prefix)) return checks.get(prefix);
  const { cluster, conditions, snapshotAt } = parts;
  const cached = cluster.schemaLeases.get(definitionKeyOf(prefix)) as Definition | undefined;
  const isUsable = cached !== undefined && isFresh(cluster, cached) && !cached.indexes?.length;
  const condition = {
    lease: isUsable ? cached : NO_LEASE,
    validate(backoff: Backoff, commitTs: Timestamp) {
      // A transaction that also deletes the definition would wait for its own lock.
      const isLocked = parts.buffer.overrides(definitionKeyOf(prefix));
      const snapshot = isLocked ? ignoringLocks(cluster, commitTs) : snapshotAt(commitTs);
      return leaseWithoutIndex(parts, prefix, snapshot, backoff);
    },
  };
  conditions.push(condition);
  checks.set(prefix, undefined);
  if (isUsable) return undefined;
  const backoff = parts.backoff(stepOptions(options));
  const check = leaseWithoutIndex(parts, prefix, newestSnapshot(parts), backoff).then(
    (lease) => {
      condition.lease = lease;
      checks.set(prefix, undefined);
    },
    (error: unknown) => {
      // The next write reads again, and so does the commit.
      checks.delete(prefix);
      throw error;
    },
  );
  checks.set(prefix, check);
  return check;
}

/** A user whose grant excludes the definition still writes. */
async function leaseWithoutIndex(
  { cluster }: TransactionInternals,
  prefix: Key,
  snapshot: Snapshot,
  backoff: Backoff,
): Promise<Definition> {
  const key = definitionKeyOf(prefix);
  const title = `collection ${keyText(prefix)}`;
  const readTs = snapshot.timestamp;
  const read = async (own: Backoff): Promise<Definition> => {
    const bytes = (await snapshot.getVersion(own, key, false, PROBE_SOURCE).catch(unlessDenied))
      ?.value;
    // Without a collection, the program may keep anything under that key.
    const stored =
      bytes && isDefinition(bytes) ? decodeDefinition(title, bytes) : { indexes: undefined };
    return { ...stored, from: readTs, readTs, until: Timestamp(readTs + LEASE_TIMESTAMPS) };
  };
  // Transactions that have got their timestamps together share one read.
  const lease = await stateOf(cluster).definitionReads.run(backoff, `${key} ${readTs} plain`, read);
  const [index] = lease.indexes ?? [];
  if (index !== undefined) throw bypassError(`bypass the index ${index.name} of ${title}`);
  if (readTs <= cluster.placement.latest) cluster.schemaLeases.set(key, lease);
  return lease;
}
