/**
 * The revisions that a member's watches have yet to look at, each indexed by key. The log is not
 * replicated. It outlives the automatic compaction of the history, so a large revision reaches
 * every watch that was current, even if another write follows at once.
 */
import { idKey } from "../../base/big-endian.ts";
import { EMPTY_KEY, type Key } from "../../base/bytes.ts";
import type { KeyRange } from "../../base/range.ts";
import * as tree from "../../base/tree.ts";
import { EVENT_LOG_BYTES } from "./limits.ts";
import { type EtcdStore, eventBytes, eventsFrom, type KeyEvent } from "./store.ts";

export interface Revision {
  readonly number: number;
  /** The events, in the order of the writes. */
  readonly events: readonly KeyEvent[];
  /** The changed keys in ascending order, and the position of each in `events`. */
  readonly keys: readonly Key[];
  readonly positions: readonly number[];
  readonly bytes: number;
}

/** Holds every revision from `first` to `last`. */
export interface EventLog {
  readonly first: number;
  readonly last: number;
  /** The revisions, by `idKey(number)`. */
  readonly revisions: tree.Tree<Revision>;
  readonly bytes: number;
}

export const emptyLogAfter = (last: number): EventLog => ({
  first: last + 1,
  last,
  revisions: tree.empty(),
  bytes: 0,
});

/** Adds the store's newer revisions. If a snapshot has skipped some, the log starts anew. */
export function extendForwards(log: EventLog, store: EtcdStore): EventLog {
  if (store.revision === log.last) return log;
  const base = store.compacted > log.last + 1 ? emptyLogAfter(store.compacted - 1) : log;
  return { ...withRevisions(base, store, base.last + 1, Infinity), last: store.revision };
}

/** Adds the older revisions from `first` on, which the store must still have. */
export const extendBackwards = (log: EventLog, store: EtcdStore, first: number): EventLog => ({
  ...withRevisions(log, store, first, log.first),
  first,
});

/** Drops the oldest of the compacted revisions until the log fits its limit. */
export function boundLog(log: EventLog, compacted: number): EventLog {
  let { first, bytes } = log;
  for (const { number, bytes: size } of revisionsFrom(log, first)) {
    if (bytes <= EVENT_LOG_BYTES || number >= compacted) break;
    first = number + 1;
    bytes -= size;
  }
  if (first === log.first) return log;
  const revisions = tree.edit(log.revisions);
  revisions.removeRange(EMPTY_KEY, idKey(first));
  return { first, last: log.last, revisions: revisions.done(), bytes };
}

export function* revisionsFrom(log: EventLog, first: number): IterableIterator<Revision> {
  for (const [, revision] of tree.entries(log.revisions, idKey(first))) yield revision;
}

/** The keys that have changed from revision `first` on, in ascending order. */
export const keysChangedFrom = (log: EventLog, first: number): readonly Key[] =>
  [...revisionsFrom(log, first)].flatMap(({ keys }) => keys).sort(compareKeys);

/** Whether one of the ascending `keys` lies in `range`. */
export function hasKeyIn(keys: readonly Key[], { start, end }: KeyRange): boolean {
  const key = keys[lowerBound(keys, start)];
  return key !== undefined && (end === EMPTY_KEY || key < end);
}

/** Returns the events in the order of the writes. */
export function eventsIn({ events, keys, positions }: Revision, range: KeyRange): KeyEvent[] {
  const end = range.end === EMPTY_KEY ? keys.length : lowerBound(keys, range.end);
  return positions
    .slice(lowerBound(keys, range.start), end)
    .sort((a, b) => a - b)
    .map((position) => events[position]!);
}

/** Adds the revisions from `start` to before `end`. */
function withRevisions(log: EventLog, store: EtcdStore, start: number, end: number): EventLog {
  const byRevision = new Map<number, KeyEvent[]>();
  for (const event of eventsFrom(store, start)) {
    const { modRevision } = event.kv;
    if (modRevision >= end) break;
    if (byRevision.get(modRevision)?.push(event) === undefined)
      byRevision.set(modRevision, [event]);
  }
  const revisions = tree.edit(log.revisions);
  let { bytes } = log;
  for (const [number, events] of byRevision) {
    const revision = indexRevision(number, events);
    revisions.set(idKey(number), revision);
    bytes += revision.bytes;
  }
  return { ...log, revisions: revisions.done(), bytes };
}

function indexRevision(number: number, events: readonly KeyEvent[]): Revision {
  const keyAt = (position: number): Key => events[position]!.kv.key;
  const positions = events.map((_, i) => i).sort((a, b) => compareKeys(keyAt(a), keyAt(b)));
  const bytes = events.reduce((sum, event) => sum + eventBytes(event), 0);
  return { number, events, keys: positions.map(keyAt), positions, bytes };
}

const compareKeys = (a: Key, b: Key): number => (a < b ? -1 : a > b ? 1 : 0);

function lowerBound(keys: readonly Key[], key: Key): number {
  let low = 0;
  let high = keys.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (keys[middle]! < key) low = middle + 1;
    else high = middle;
  }
  return low;
}
