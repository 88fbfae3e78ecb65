/**
 * The internal interface of clients, snapshots and transactions, which subspaces and collections
 * use beside the public methods. Its symbols are the same in all copies of a release, because an
 * application's bundles may share one client.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import { isObject, listOf } from "../arguments.ts";
import { type BytesLike, keyOf, type KeyValue, type Pair, userPair } from "../bytes.ts";
import type { Cluster } from "../routing/cluster.ts";

/** The method of a reader that returns its internal interface. Each release has another one. */
export const INTERNALS: unique symbol = Symbol.for("rutile.internals/0.16");
/** A property, because a program's proxy may take each method that it is asked for as its own. */
const IGNORES_LOCKS = Symbol.for("rutile.Snapshot.ignoresLocks");

/** A pair, with the timestamp of its commit if the read has asked for that. 0 means unknown. */
export type StoredPair = Pair & { readonly commitTs?: bigint | undefined };
export type Pairs = ReadonlyMap<Key, StoredPair>;

export interface ReaderInternals<Options> {
  readonly cluster: Cluster;
  /** As `batchGet`, in the engine's keys, which must not repeat. It is not traced. */
  readonly getPairs: (
    keys: readonly Key[],
    options: Options,
    needCommitTs?: boolean,
  ) => Promise<Pairs>;
}

/**
 * Gives the instances of a class a method that returns the interface, which no declared type shows.
 */
export function defineInternals<Reader extends object>(
  prototype: Reader,
  internalsOf: (reader: Reader) => ReaderInternals<never>,
): void {
  function value(this: Reader): ReaderInternals<never> {
    return internalsOf(this);
  }
  Object.defineProperty(prototype, INTERNALS, { value });
}

/** The public `batchGet` of a reader whose internal one is `getPairs`. */
export const batchGetThrough = (
  cluster: Cluster,
  keys: readonly BytesLike[],
  getPairs: (keys: readonly Key[]) => Promise<Pairs>,
): Promise<readonly KeyValue[]> =>
  cluster.trace("batchGet", undefined, async () =>
    userPairs(await getPairs([...new Set(listOf("keys", keys).map(keyOf))])),
  );

export const userPairs = (found: Pairs): readonly KeyValue[] => [...found.values()].map(userPair);

export function markAsIgnoringLocks(snapshot: object): void {
  Reflect.set(snapshot, IGNORES_LOCKS, true);
}

/** Whether `reader` is a snapshot with the isolation `read_committed`, or a proxy of one. */
export const ignoresLocks = (reader: object): boolean => IGNORES_LOCKS in reader;

const OBSERVER: unique symbol = Symbol.for("rutile.observer");
type ScanObserver = (range: KeyRange) => void;

/** Lets a snapshot's scan report the range whose content the caller has learned. */
export const observedBy = (observe: ScanObserver): object => ({ [OBSERVER]: observe });
export const observerIn = (options: unknown): ScanObserver | undefined =>
  isObject(options) ? (Reflect.get(options, OBSERVER) as ScanObserver | undefined) : undefined;

const ARCHIVED: unique symbol = Symbol.for("rutile.Snapshot.isArchived");

/** For a snapshot that a simulation answers after its run, when no request can be sent. */
export function markAsArchived(snapshot: object): void {
  Reflect.set(snapshot, ARCHIVED, true);
}

export const isArchived = (snapshot: object): boolean => ARCHIVED in snapshot;
