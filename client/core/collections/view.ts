/**
 * One state of the database in which an index is ready. All reads of a call to the index use one
 * view, so that the entries and their records agree.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import type { Timestamp } from "../../../engine/base/timestamp.ts";
import type { ClientReadNotes, ReadNotes } from "../ports.ts";
import { ClientError } from "../errors.ts";
import { observedBy, type Pairs } from "../reads/internals.ts";
import type { ReadOptions, ScanOptions, Snapshot, SnapshotOptions } from "../reads/snapshot.ts";
import type { Cluster } from "../routing/cluster.ts";
import { inView } from "../txn/internal-options.ts";
import { enclosingReads } from "../txn/nested-calls.ts";
import type { TxnClient } from "../txn/txn-client.ts";
import { countKeys, getPairs } from "../txn/unconverted-reads.ts";
import type { Buffer } from "../writes/buffer.ts";
import { type Batch, firstKey, isClient, isolated, isTransaction, readBatch } from "./batches.ts";
import { type Reader, stepOptions } from "./batches.ts";
import { cachedDefinition, type Definition, exactWithoutDefinition } from "./definition.ts";
import { mayBeDeleted, predates, readDefinition } from "./definition.ts";
import type { Entries } from "./entries.ts";
import { EntryMemory } from "./entry-memory.ts";
import { callBuild, notedError, spoiledError } from "./errors.ts";
import { checkFunction, checkSuspect, hasPassed } from "./function-check.ts";
import type { IndexLayout } from "./layout.ts";
import type { Check, Suspect } from "./samples.ts";
import { isComplete, mismatchOf, type StoredIndex, storedOf } from "./stored-index.ts";
import { internalsOf } from "./targets.ts";
import { type Writer, writerOf } from "./writer.ts";

/** A transaction at the moment of the call. */
interface OwnState {
  readonly writer: Writer;
  /** A copy of the transaction's buffer, with the entries that its writes have kept. */
  readonly writes: Buffer;
}

/** The entries that a call reads. A lookup is right as soon as it finds a record. */
export interface Query {
  readonly index: IndexLayout;
  readonly range: KeyRange;
  readonly isLookup?: true;
  /** Set if the program may not take all that the call reads (`received-rows.ts`). */
  readonly readsAhead?: true;
}

/** Throws `refused` unless the index can answer `query` at the timestamp of `from`. */
export async function viewOf(
  from: Reader | TxnClient,
  query: Query,
  given: ReadOptions & SnapshotOptions,
): Promise<View> {
  internalsOf(from);
  const options = stepOptions(given);
  const reader = isolated(isClient(from) ? await from.snapshot(undefined, given) : from);
  if (!isTransaction(reader)) {
    const { cluster } = internalsOf(reader);
    const reads = isClient(from) ? enclosingReads(cluster, given)?.at(reader.timestamp) : undefined;
    return await new View(query, reader, cluster, reader.timestamp, options, {
      clientReads: reads,
    }).open();
  }
  const writer = writerOf(reader);
  const { cluster, buffer, backoff, startTs } = writer.parts;
  const own = await writer.inTurn(query.index.collection, { options }, () =>
    Promise.resolve({ writer, writes: buffer.copyWithAssumed() }),
  );
  const timestamp = isFixed(writer) ? startTs : await cluster.placement.timestamp(backoff(options));
  return await new View(query, reader, cluster, timestamp, options, { own }).open();
}

export class View {
  readonly index: IndexLayout;
  readonly cluster: Cluster;
  readonly reader: Reader;
  /** Undefined unless the reader is a transaction. */
  readonly own: OwnState | undefined;
  /** Set if a serializable commit must validate what the program gets. */
  readonly reads: ReadNotes | undefined;
  /**
   * Set if the view itself notes its reads, which are on the client in a transaction's function.
   */
  readonly #clientReads: ClientReadNotes | undefined;
  readonly #query: Query;
  /** Undefined in a collection without a definition. */
  #stored: StoredIndex | undefined;
  readonly #timestamp: Timestamp;
  readonly #options: ReadOptions;
  /** The options for the reads of entries and records. */
  readonly #inView: ReadOptions;
  readonly #entries = new EntryMemory();
  /** The cached definition that has allowed the read, until `confirm`. */
  #unconfirmed: Definition | undefined;

  constructor(
    query: Query,
    reader: Reader,
    cluster: Cluster,
    timestamp: Timestamp,
    options: ReadOptions,
    { own, clientReads }: { own?: OwnState; clientReads?: ClientReadNotes | undefined },
  ) {
    this.index = query.index;
    this.#query = query;
    this.cluster = cluster;
    this.own = own;
    this.reader = reader;
    this.#timestamp = timestamp;
    this.#options = options;
    const view = own && { timestamp, writes: own.writes, readsAhead: query.readsAhead === true };
    this.reads = own?.writer.parts.notes ?? clientReads;
    this.#clientReads = query.readsAhead ? undefined : clientReads;
    const observed = this.#clientReads && observedBy(this.#clientReads.addRange);
    this.#inView = view ? { ...options, ...inView(view) } : { ...options, ...observed };
  }

  /** A cached definition can allow the read, but never refuses it. */
  async open(): Promise<this> {
    const cached = cachedDefinition(this.cluster, this.index.collection);
    const covers = cached && cached.from <= this.#timestamp && this.#timestamp <= cached.until;
    const isUsable =
      covers === true &&
      problemOf(this.index, cached) === undefined &&
      isComplete(storedOf(cached.indexes, this.index.name)!);
    await this.#accept(isUsable ? cached : await this.#readDefinition());
    if (isUsable && mayBeDeleted(this.cluster, cached, this.#timestamp)) this.#unconfirmed = cached;
    return this;
  }

  /**
   * A call must do this before it gives its first result, with the records that it has fetched.
   * Throws if the collection has been deleted, and the new one lacks the index.
   */
  async confirm(records?: Pairs): Promise<void> {
    const cached = this.#unconfirmed;
    this.#unconfirmed = undefined;
    if (cached === undefined) return;
    for (const record of records?.values() ?? []) if (predates(record, cached)) return;
    await this.#accept(await this.#readDefinition());
  }

  /** Whether `entry` is among those of `record`, which `compute` returns. */
  hasEntry(record: Key, entry: Key, compute: () => Entries): boolean {
    return this.#entries.has(record, entry, compute);
  }

  /** Throws `refused` if the index may lack a record. A lookup that finds none must call this. */
  async requireComplete(): Promise<void> {
    const { cluster, index } = this;
    const stored = this.#stored;
    if (stored?.spoiled !== undefined) throw spoiledError(index, stored.spoiled);
    if (stored && !hasPassed({ cluster, index, stored }))
      await checkFunction(this.#checkOf(stored));
  }

  /**
   * Throws `refused` unless the transaction's writes explain why an entry and its record differ.
   */
  async suspect(suspect: Suspect): Promise<void> {
    const stored = this.#stored;
    if (stored === undefined || this.own?.writes.overrides(suspect.record) === true) return;
    if (isComplete(stored)) await checkSuspect(this.#checkOf(stored), suspect);
  }

  getPairs(keys: readonly Key[]): Promise<Pairs> {
    const needCommitTs = this.#unconfirmed !== undefined;
    const reading = getPairs(this.reader, keys, this.#inView, needCommitTs);
    const reads = this.#clientReads;
    return reads ? reading.then((found) => (reads.addKeys(keys, found), found)) : reading;
  }

  readBatch(range: KeyRange, options: ScanOptions): Promise<Batch> {
    return readBatch(this.reader, range, { ...this.#inView, ...options });
  }

  countKeys(options: ScanOptions): Promise<number> {
    return countKeys(this.reader, { ...this.#inView, ...options });
  }

  async #accept(definition: Definition): Promise<void> {
    const { index } = this;
    const layout = index.collection;
    const isNew =
      definition.indexes === undefined &&
      (await exactWithoutDefinition(this.#plain(), layout, this.#plainOptions())).includes(index);
    const problem = isNew ? undefined : problemOf(index, definition);
    if (problem !== undefined) throw new ClientError("refused", problem);
    if (this.own !== undefined) checkTransaction(this.own.writer, index, definition);
    this.#stored = storedOf(definition.indexes, index.name);
    const { range, isLookup } = this.#query;
    if (isLookup !== true) await this.requireComplete();
    if (this.#stored?.hasDuplicates !== true) return;
    const notes = { start: index.noteOf(range.start), end: index.noteOf(range.end) };
    if ((await firstKey(this.#plain(), notes, this.#plainOptions())) !== undefined)
      throw notedError(index);
  }

  #checkOf(stored: StoredIndex): Check {
    const { cluster, index } = this;
    return { cluster, index, stored, snapshot: this.#plain(), options: this.#plainOptions() };
  }

  #readDefinition(): Promise<Definition> {
    const backoff = (this.own?.writer.parts ?? (this.reader as Snapshot)).backoff(this.#options);
    return readDefinition(this.cluster, this.index.collection, this.#plain(), backoff);
  }

  /** A snapshot without the transaction's writes, whose reads the commit does not validate. */
  #plain(): Snapshot {
    const at = this.#timestamp;
    return this.own?.writer.parts.snapshotAt(at) ?? (this.reader as Snapshot).at(at);
  }

  #plainOptions(): ReadOptions {
    return { ...this.#options, signal: this.#options.signal ?? this.own?.writer.parts.signal };
  }
}

const isFixed = ({ parts }: Writer): boolean => parts.options.isolation !== "read_committed";

function problemOf(index: IndexLayout, { indexes }: Definition): string | undefined {
  const stored = storedOf(indexes, index.name);
  const mismatch = stored && mismatchOf(index.collection, stored);
  if (mismatch !== undefined || stored?.state === "ready") return mismatch;
  return `${index.title} is not ready: ${callBuild(index)}, or wait for the build that is running`;
}

/** The transaction's own writes must have maintained the index that it reads. */
function checkTransaction({ definitions }: Writer, index: IndexLayout, lease: Definition): void {
  const maintained = definitions.maintainedIn(index.collection);
  const own = storedOf(maintained, index.name);
  const stored = storedOf(lease.indexes, index.name) ?? own;
  const isSame = own !== undefined && own.id === stored?.id && !mismatchOf(index.collection, own);
  if (maintained !== undefined && !isSame) {
    const text = `${index.title} was not ready for this transaction's writes: ${callBuild(index)}`;
    throw new ClientError("refused", text);
  }
  definitions.forRead(index, lease, (current) => {
    const isMarked = storedOf(current.indexes, index.name)?.spoiled && !stored?.spoiled;
    return problemOf(index, current) === undefined && !isMarked;
  });
}
