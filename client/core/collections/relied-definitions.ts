/**
 * The definitions on which one transaction relies. Each becomes a condition of its commit: within
 * the lease the commit needs no check, and beyond it the definition is read again.
 */
import { assert } from "../../../engine/base/assert.ts";
import type { Key } from "../../../engine/base/bytes.ts";
import { Timestamp } from "../../../engine/base/timestamp.ts";
import type { Backoff } from "../calls/backoff.ts";
import { causedBy, ClientError } from "../errors.ts";
import type { ReadOptions, Snapshot } from "../reads/snapshot.ts";
import type { Cluster } from "../routing/cluster.ts";
import type { TransactionInternals } from "../txn/internals.ts";
import { TxnClient } from "../txn/txn-client.ts";
import { stateOf } from "./connection-state.ts";
import { cachedDefinition, createDefinition, type Definition } from "./definition.ts";
import { LEASE_TIMESTAMPS, readDefinition } from "./definition.ts";
import type { IndexLayout, Layout } from "./layout.ts";
import { mismatchOf, type StoredDefinition, type StoredIndex } from "./stored-index.ts";

/** Says why a caller cannot work with these indexes, if it cannot. */
type ProblemOf = (definition: StoredDefinition) => string | undefined;

export class ReliedDefinitions {
  readonly #parts: TransactionInternals;
  /** The indexes that the transaction's writes maintain, by the key of their definition. */
  readonly #written = new Map<Key, Definition>();
  #read: Set<IndexLayout> | undefined;

  constructor(parts: TransactionInternals) {
    this.#parts = parts;
  }

  /** Undefined unless the transaction has written to the collection. */
  maintainedIn(layout: Layout): readonly StoredIndex[] | undefined {
    return this.#written.get(layout.definitionKey)?.indexes;
  }

  /**
   * The stored indexes, which must be the same at the commit. Without a `cached` definition, it
   * reads the stored one. `problemOf` refuses the indexes, but never those of the cache: a change
   * that has ended before the transaction began counts.
   */
  async forWrite(
    layout: Layout,
    options: ReadOptions,
    problemOf: ProblemOf,
    cached?: Definition,
  ): Promise<readonly StoredIndex[]> {
    const earlier = this.#written.get(layout.definitionKey);
    if (earlier !== undefined) {
      const mayBeOutdated = earlier.readTs < this.#parts.startTs;
      if (mayBeOutdated && problemOf(earlier as StoredDefinition) !== undefined)
        return await this.#renew(layout, options, problemOf);
      return accepted(earlier as StoredDefinition, problemOf);
    }
    const isUsable = cached !== undefined && problemOf(cached as StoredDefinition) === undefined;
    const definition = isUsable ? cached : await this.#load(layout, options);
    const indexes = isUsable
      ? cached.indexes!
      : accepted(definition as StoredDefinition, problemOf);
    assert(this.maintainedIn(layout) === undefined, "a transaction's writes run one at a time");
    this.#written.set(layout.definitionKey, definition);
    this.#require(layout, definition, (current) =>
      idsOf(current.indexes) === idsOf(indexes) ? undefined : changedText(layout),
    );
    return indexes;
  }

  /**
   * Makes a serializable commit fail unless the index is still ready. The validation of the entries
   * finds a new record only if its writer has maintained the index.
   */
  forRead(index: IndexLayout, lease: Definition, isReady: (current: Definition) => boolean): void {
    if (this.#parts.serializable === undefined || this.#read?.has(index) === true) return;
    (this.#read ??= new Set()).add(index);
    this.#require(index.collection, lease, (current) =>
      current.indexes === undefined || isReady(current)
        ? undefined
        : `${index.title} is no longer ready`,
    );
  }

  freshInCache(layout: Layout): Definition | undefined {
    const { cluster } = this.#parts;
    const cached = cachedDefinition(cluster, layout);
    return cached && isFresh(cluster, cached) ? cached : undefined;
  }

  /**
   * For a write that the cached definition of an earlier write would refuse. The stored definition
   * can replace that one only if the earlier writes would have been the same under it.
   */
  async #renew(
    layout: Layout,
    options: ReadOptions,
    problemOf: ProblemOf,
  ): Promise<readonly StoredIndex[]> {
    const current = await this.#load(layout, options);
    const indexes = accepted(current as StoredDefinition, problemOf);
    if (idsOf(indexes) !== idsOf(this.maintainedIn(layout)))
      throw new ClientError("conflict", changedText(layout));
    this.#written.set(layout.definitionKey, current);
    return indexes;
  }

  #require(
    layout: Layout,
    lease: Definition,
    conflictOf: (current: Definition) => string | undefined,
  ): void {
    const { cluster, conditions, snapshotAt } = this.#parts;
    conditions.push({
      lease,
      async validate(backoff, commitTs) {
        const current = await readDefinition(cluster, layout, snapshotAt(commitTs), backoff);
        const conflict = conflictOf(current);
        if (conflict !== undefined) throw new ClientError("conflict", conflict);
        return current;
      },
    });
  }

  /** Transactions that have got their timestamps together share one read. */
  #readNewest(layout: Layout, backoff: Backoff): Promise<Definition> {
    const { cluster } = this.#parts;
    const snapshot = newestSnapshot(this.#parts);
    const read = (own: Backoff): Promise<Definition> =>
      readDefinition(cluster, layout, snapshot, own);
    const name = `${layout.definitionKey} ${snapshot.timestamp}`;
    return stateOf(cluster).definitionReads.run(backoff, name, read);
  }

  /**
   * Creates a missing definition in another transaction, so that first writers do not conflict. It
   * gets the indexes that all waiting calls of the connection can maintain.
   */
  async #load(layout: Layout, options: ReadOptions): Promise<Definition> {
    const { cluster, backoff } = this.#parts;
    const signal = options.signal ?? this.#parts.signal;
    const { waiting } = stateOf(cluster);
    const isCommon = (index: StoredIndex): boolean =>
      [...waiting].every(
        ({ layout: other }) =>
          other.definitionKey !== layout.definitionKey || !mismatchOf(other, index),
      );
    const call = { layout };
    waiting.add(call);
    try {
      for (;;) {
        const definition = await this.#readNewest(layout, backoff(options));
        if (definition.indexes !== undefined) return definition;
        await createDefinition(new TxnClient(cluster), layout, { ...options, signal }, isCommon);
        await cluster.placement.timestamp(backoff(options));
      }
    } catch (error) {
      if (!(error instanceof ClientError) || error.reason !== "undetermined") throw error;
      // The caller's transaction has certainly not committed.
      const text = `the definition of ${layout.title} could not be stored in time`;
      throw causedBy(signal, new ClientError(signal?.aborted ? "cancelled" : "timeout", text));
    } finally {
      waiting.delete(call);
    }
  }
}

/** Whether half of the lease is left for a commit. */
export const isFresh = ({ placement }: Cluster, { readTs }: Definition): boolean =>
  placement.latest - readTs < LEASE_TIMESTAMPS / 2n;

/** A snapshot that follows the transaction's start and all its locks, and needs no call to PD. */
export const newestSnapshot = ({ cluster, snapshotAt }: TransactionInternals): Snapshot =>
  snapshotAt(Timestamp(cluster.placement.latest));

function accepted(definition: StoredDefinition, problemOf: ProblemOf): readonly StoredIndex[] {
  const problem = problemOf(definition);
  if (problem !== undefined) throw new ClientError("refused", problem);
  return definition.indexes;
}

const changedText = ({ title }: Layout): string =>
  `the indexes of ${title} have changed during the transaction`;

/** What decides how a write treats each index. */
const idsOf = (indexes: Definition["indexes"]): string | undefined =>
  indexes
    ?.map((one) => [one.id, one.name, one.repaired, one.hasDuplicates, !one.spoiled].join())
    .toSorted((a, b) => (a < b ? -1 : 1))
    .join();
