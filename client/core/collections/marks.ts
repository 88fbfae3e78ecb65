/**
 * Marks the indexes that a writer of plain keys spoils, such as a partial restore. It cannot
 * compute entries, because only the application has the functions of its indexes.
 *
 * **Invariants.**
 * 1. Every client knows of the mark before the first plain write.
 * 2. A build clears only a mark whose writers had ended when the build began.
 *
 * A writer may die, so its mark says until when it writes, and it renews that time. A writer that
 * was only paused marks the index again when it goes on, and once more when it ends.
 */
import { type Key, keyToBytes } from "../../../engine/base/bytes.ts";
import { LOGICAL_COUNT } from "../../../engine/base/timestamp.ts";
import { readUtf8 } from "../../../engine/protocol/utf8.ts";
import { keyText } from "../bytes.ts";
import { Ending } from "../calls/signals.ts";
import { ClientError } from "../errors.ts";
import type { ReadOptions } from "../reads/snapshot.ts";
import type { Transaction } from "../txn/transaction.ts";
import type { TxnClient } from "../txn/txn-client.ts";
import { getPairs } from "../txn/unconverted-reads.ts";
import { BATCH_KEYS } from "./batches.ts";
import { notReady } from "./errors.ts";
import { definitionKeyOf, type IndexLayout } from "./layout.ts";
import { clusterOf, pause, waitForLeases } from "./leases.ts";
import { decodeDefinition, encodeDefinition, type Mark } from "./stored-index.ts";
import { type StoredIndex, storedOf } from "./stored-index.ts";

/** What plain writes do to the collection with `prefix`. Indexes are given by their names. */
export interface Spoiling {
  readonly prefix: Key;
  /** The stored indexes that are wrong until the writes are complete. */
  readonly during: readonly string[];
  /** The indexes that are still wrong then. */
  readonly after: readonly string[];
  /** The stored indexes that the caller has seen. Any other is being built during the writes. */
  readonly known?: readonly string[] | undefined;
  /** A definition to store then. As a plain key, it would overwrite the marks. */
  readonly definition?: Uint8Array | undefined;
}

/** Returns the bytes of a collection's next definition, or undefined to leave it. */
type Edit = (
  one: Spoiling,
  stored: Uint8Array | undefined,
  now: bigint,
) => Uint8Array | string | undefined;

/** How long a build waits for a writer that has died. Part of the stored format. */
export const MARK_MS = 15_000;
const MARK_TIMESTAMPS = BigInt(MARK_MS * LOGICAL_COUNT);
/** Two renewals may fail before the mark lapses. */
const RENEW_MS = MARK_MS / 4;
const POLL_MS = 250;
/** The time for ending the marks after a failure. Otherwise they lapse. */
const CLEANUP_MS = 3000;

/**
 * Runs `write` while the indexes are marked. If it fails, all marks stay. If `hasChanged` denies
 * its result, none does.
 */
export async function whileMarked<T>(
  client: TxnClient,
  all: readonly Spoiling[],
  options: ReadOptions,
  write: () => Promise<T>,
  hasChanged: (result: T) => boolean = () => true,
): Promise<T> {
  if (all.length === 0) return await write();
  const writer = String(await client.timestamp(options));
  const marked = all.filter(({ during, known }) => during.length > 0 || known !== undefined);
  const markFor = (timestamps: bigint, given: ReadOptions): Promise<number> =>
    editDefinitions(client, marked, given, (one, stored, now) =>
      withIndexes(one.prefix, stored, (index) =>
        one.during.includes(index.name) || isUnknown(one, index)
          ? withMark(index, writer, now + timestamps)
          : index,
      ),
    );
  const cluster = await clusterOf(client, options);
  const ended = new Ending();
  const renew = async (): Promise<void> => {
    for (;;) {
      await cluster.ports.clock.sleep(RENEW_MS, ended);
      if (ended.aborted || cluster.ports.closed?.aborted === true) return;
      await markFor(MARK_TIMESTAMPS, options).catch(ignoreFailure);
    }
  };
  const finish = (isChanged: boolean, given: ReadOptions): Promise<number> =>
    editDefinitions(client, isChanged ? all : marked, given, (one, stored, now) => {
      const left = isChanged ? one : { ...one, after: [], known: undefined, definition: undefined };
      return finalDefinition(left, stored, writer, now);
    });
  const renewing = renew();
  const stopRenewing = (): Promise<void> => (ended.abort(), renewing);
  let hasBegun = false;
  let result: T;
  try {
    if ((await markFor(MARK_TIMESTAMPS, options)) > 0)
      await waitForLeases(client, "the marked indexes", options);
    hasBegun = true;
    result = await write();
  } catch (error) {
    await stopRenewing();
    const cleanup = { timeoutMs: CLEANUP_MS };
    await (hasBegun ? markFor(0n, cleanup) : finish(false, cleanup)).catch(ignoreFailure);
    if (!hasBegun && error instanceof ClientError)
      error.message = `cannot mark the indexes that the writes would spoil: ${error.message}`;
    throw error;
  }
  await stopRenewing();
  await finish(hasChanged(result), options);
  return result;
}

/** Says that `writer` writes up to the timestamp `until`. */
export function withMark(index: StoredIndex, writer: string, until: bigint): StoredIndex {
  return { ...index, spoiled: { ...index.spoiled, [writer]: String(until) } };
}

export const isSameMark = (a: Mark | undefined, b: Mark | undefined): boolean =>
  JSON.stringify(a) === JSON.stringify(b);

export const isWritten = (mark: Mark, now: bigint): boolean => endOf(mark, now) > now;

export const stillWritten = (index: IndexLayout): ClientError =>
  notReady(index, "a restore or an import has written during this build", " after that has ended");

/**
 * The mark of `index` once its writers have ended or died, or undefined if it has none. Throws
 * `refused` as soon as a writer renews it.
 */
export async function endedMark(
  client: TxnClient,
  index: IndexLayout,
  options: ReadOptions,
): Promise<Mark | undefined> {
  const { definitionKey, title } = index.collection;
  for (let firstEnd: bigint | undefined; ;) {
    const snapshot = await client.snapshot(undefined, options);
    const bytes = await snapshot.get(keyToBytes(definitionKey), options);
    const mark = storedOf(bytes && decodeDefinition(title, bytes).indexes, index.name)?.spoiled;
    const now = snapshot.timestamp;
    if (mark === undefined || !isWritten(mark, now)) return mark;
    if (endOf(mark, now) > (firstEnd ??= endOf(mark, now))) throw stillWritten(index);
    await pause(await clusterOf(client, options), POLL_MS, options);
  }
}

/** A time that is too far ahead was copied from a database with another clock. */
const endOf = (mark: Mark, now: bigint): bigint =>
  Object.values(mark)
    .map(BigInt)
    .reduce((end, until) => (until > end && until <= now + MARK_TIMESTAMPS ? until : end), 0n);

const isUnknown = ({ known }: Spoiling, { name }: StoredIndex): boolean =>
  known?.includes(name) === false;

function finalDefinition(
  one: Spoiling,
  stored: Uint8Array | undefined,
  writer: string,
  now: bigint,
): Uint8Array | string | undefined {
  const { prefix, after, known, definition } = one;
  // A program has created the collection meanwhile, so its records may lack any entry.
  const isNew = definition !== undefined && stored !== undefined && known === undefined;
  if (definition !== undefined && after.length === 0 && !isNew) return definition;
  return withIndexes(prefix, definition ?? stored, (index) => {
    const others = Object.entries(index.spoiled ?? {}).filter(([name]) => name !== writer);
    const isLate = definition === undefined && isUnknown(one, index);
    if (!isNew && !isLate && !after.includes(index.name))
      return { ...index, spoiled: others.length === 0 ? undefined : Object.fromEntries(others) };
    // This writer's time stands for all that have ended.
    const running = Object.fromEntries(others.filter(([, until]) => BigInt(until) > now));
    return withMark({ ...index, spoiled: running }, writer, now);
  });
}

function withIndexes(
  prefix: Key,
  bytes: Uint8Array | undefined,
  change: (index: StoredIndex) => StoredIndex,
): string | undefined {
  if (bytes === undefined) return undefined;
  const definition = decodeDefinition(`collection ${keyText(prefix)}`, bytes);
  return encodeDefinition({ ...definition, indexes: definition.indexes.map(change) });
}

/** Returns the number of the definitions that it has written. */
async function editDefinitions(
  client: TxnClient,
  all: readonly Spoiling[],
  options: ReadOptions,
  edit: Edit,
): Promise<number> {
  const editBatch = async (t: Transaction, batch: readonly Spoiling[]): Promise<number> => {
    const keys = batch.map(({ prefix }) => definitionKeyOf(prefix));
    const found = await getPairs(t, keys, options);
    let written = 0;
    for (const [i, key] of keys.entries()) {
      const stored = found.get(key)?.value;
      const next = edit(batch[i]!, stored, t.startTs);
      if (next === undefined || (stored && next === readUtf8(stored, 0, stored.length))) continue;
      await t.put(keyToBytes(key), next);
      written += 1;
    }
    return written;
  };
  let count = 0;
  for (let at = 0; at < all.length; at += BATCH_KEYS) {
    const batch = all.slice(at, at + BATCH_KEYS);
    count += await client.transaction((t) => editBatch(t, batch), {
      ...options,
      isolation: "snapshot",
    });
  }
  return count;
}

function ignoreFailure(error: unknown): void {
  if (!(error instanceof ClientError)) throw error;
}
