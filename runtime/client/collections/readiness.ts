/** Decides whether an index may be read at the timestamp of a reader. */
import { misuse } from "../../../engine/client/arguments.ts";
import { connectionOf } from "../../../engine/client/connection.ts";
import { ClientError } from "../../../engine/client/errors.ts";
import type {
  ReadOptions,
  Snapshot,
  SnapshotOptions,
} from "../../../engine/client/reads/snapshot.ts";
import type { Cluster } from "../../../engine/client/routing/cluster.ts";
import { VIEW } from "../../../engine/client/txn/internals.ts";
import type { TxnClient } from "../../../engine/client/txn/txn-client.ts";
import {
  cachedDefinition,
  type Definition,
  mismatchOf,
  readDefinition,
  type StoredIndex,
  storedOf,
} from "./definition.ts";
import type { IndexLayout } from "./layout.ts";
import { checkMigration, remedyFor } from "./migration-check.ts";
import { firstKey, isClient, isolated } from "./reads.ts";
import { type Reader, stepOptions } from "./reads.ts";
import { isTransaction, type Writer, writerOf } from "./writer.ts";

/** All reads of `reader` with `options` are of one timestamp, at which the index is ready. */
export interface View {
  readonly reader: Reader;
  readonly options: ReadOptions;
  readonly writer: Writer | undefined;
  /** Whether only an earlier version of the collection has built the index. */
  readonly isOfEarlierVersion: boolean;
}

export async function viewOf(
  from: Reader | TxnClient,
  index: IndexLayout,
  given: ReadOptions & SnapshotOptions,
): Promise<View> {
  const layout = index.collection;
  const reader = isolated(isClient(from) ? await from.snapshot(undefined, given) : from);
  const writer = isTransaction(reader) ? writerOf(reader) : undefined;
  const source = writer?.internals ?? (reader as Snapshot);
  const cluster = writer?.internals.cluster ?? (connectionOf(reader) as Cluster);
  let options = stepOptions(given);
  let timestamp = "startTs" in source ? source.startTs : source.timestamp;
  if (cluster?.schemaLeases === undefined || typeof timestamp !== "bigint")
    misuse("the first argument", "a reader of a release that has collections", from);
  if (writer !== undefined) {
    const writes = await writer.writesSoFar();
    if (writer.internals.options.isolation === "read_committed")
      timestamp = await cluster.placement.timestamp(source.backoff(options));
    options = { ...options, [VIEW]: { timestamp, writes } } as ReadOptions;
  }
  // Without the transaction's writes, and not validated at its commit.
  const plain = (): Snapshot =>
    "snapshotAt" in source ? source.snapshotAt(timestamp) : source.at(timestamp);
  const plainOptions = (): ReadOptions => ({
    ...options,
    signal: options.signal ?? writer?.internals.signal,
  });
  let definition = cachedDefinition(cluster, layout);
  const covers =
    definition !== undefined && definition.from <= timestamp && timestamp <= definition.until;
  if (definition === undefined || !covers || problemOf(index, definition) !== undefined)
    definition = await readDefinition(cluster, layout, plain(), source.backoff(options));
  const isNew =
    definition.indexes === undefined &&
    (await firstKey(plain(), layout.records, plainOptions())) === undefined;
  const problem = isNew ? undefined : problemOf(index, definition);
  if (problem !== undefined) throw new ClientError("refused", problem);
  const stored = storedOf(definition.indexes, index.name);
  if (writer !== undefined) checkTransaction(writer, index, definition, stored);
  const isOfEarlierVersion = stored !== undefined && stored.version < layout.version;
  if (isOfEarlierVersion) await checkMigration(cluster, index, stored, plain(), plainOptions());
  return { reader, options, writer, isOfEarlierVersion };
}

function problemOf(index: IndexLayout, { indexes }: Definition): string | undefined {
  const stored = storedOf(indexes, index.name);
  const mismatch = stored && mismatchOf(index.collection, stored);
  if (mismatch !== undefined || stored?.state === "ready") return mismatch;
  return `${index.title} is not ready: ${remedyFor(index)}, or wait for the build that is running`;
}

function checkTransaction(
  writer: Writer,
  index: IndexLayout,
  lease: Definition,
  stored: StoredIndex | undefined,
): void {
  const { cluster, serializable, conditions, snapshotAt } = writer.internals;
  const layout = index.collection;
  const written = writer.definitions.get(layout.records.end);
  const own = storedOf(written?.indexes, index.name);
  if (
    written !== undefined &&
    (own === undefined || own.id !== (stored ?? own).id || mismatchOf(layout, own) !== undefined)
  )
    throw new ClientError(
      "refused",
      `${index.title} was not ready for this transaction's writes: ${remedyFor(index)}`,
    );
  if (serializable === undefined || writer.readIndexes.has(index)) return;
  writer.readIndexes.add(index);
  // The validation of the entries finds a new record only if its writer has maintained the index.
  conditions.push({
    lease,
    async validate(backoff, commitTs) {
      const current = await readDefinition(cluster, layout, snapshotAt(commitTs), backoff);
      if (current.indexes === undefined || problemOf(index, current) === undefined) return current;
      throw new ClientError("conflict", `${index.title} is no longer ready`);
    },
  });
}
