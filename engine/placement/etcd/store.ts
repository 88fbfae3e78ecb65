/**
 * The replicated etcd store: current keys, leases, and the recent events. An event carries the
 * previous version of its key, so one history serves both watches and reads at past revisions.
 */
import { idKey } from "../../base/big-endian.ts";
import { EMPTY_KEY, type Key, keyAfter } from "../../base/bytes.ts";
import type { KeyRange } from "../../base/range.ts";
import * as tree from "../../base/tree.ts";
import type { Tree } from "../../base/tree.ts";
import { Event_EventType, KeyValue } from "../../protocol/gen/mvccpb.ts";
import { HISTORY_BYTES, HISTORY_EVENTS, KEY_OVERHEAD_BYTES } from "./limits.ts";

export interface EtcdStore {
  readonly revision: number;
  /** The oldest revision that can be read or watched. `history` is complete from it on. */
  readonly compacted: number;
  readonly keys: Tree<KeyValue>;
  readonly keyBytes: number;
  /** By revision, then key of the event's position in it. */
  readonly history: Tree<KeyEvent>;
  readonly historyBytes: number;
  /** The leases, by `leaseKey`. */
  readonly leases: Tree<Lease>;
  readonly lastSerial: number;
}

export interface KeyEvent {
  readonly type: Event_EventType;
  readonly kv: KeyValue;
  readonly prevKv: KeyValue | undefined;
}

export interface Lease {
  readonly id: bigint;
  /** Unique per grant. A client may use an id again. */
  readonly serial: number;
  readonly ttlSeconds: number;
  readonly keys: Tree<true>;
}

/** One key, or with `rangeEnd` a range; a zero byte as the end is no bound. */
export interface KeySpan {
  readonly key: Key;
  readonly rangeEnd: Key;
}

export const emptyStore = (): EtcdStore => ({
  revision: 1,
  compacted: 0,
  keys: tree.empty(),
  keyBytes: 0,
  history: tree.empty(),
  historyBytes: 0,
  leases: tree.empty(),
  lastSerial: 0,
});

export function rangeOf({ key, rangeEnd }: KeySpan): KeyRange {
  if (rangeEnd === EMPTY_KEY) return { start: key, end: keyAfter(key) };
  return { start: key, end: rangeEnd === "\0" ? EMPTY_KEY : rangeEnd };
}

export const leaseKey = (id: bigint): Key => id.toString(16) as Key;

export const findLease = (store: EtcdStore, id: bigint): Lease | undefined =>
  tree.get(store.leases, leaseKey(id));

export const withLease = (store: EtcdStore, lease: Lease): EtcdStore => ({
  ...store,
  leases: tree.set(store.leases, leaseKey(lease.id), lease),
});

export const pairBytes = (pair: KeyValue | undefined): number =>
  pair === undefined ? 0 : pair.key.length + pair.value.length + KEY_OVERHEAD_BYTES;

export const eventBytes = ({ kv, prevKv }: KeyEvent): number => pairBytes(kv) + pairBytes(prevKv);

export function* eventsFrom(store: EtcdStore, revision: number): IterableIterator<KeyEvent> {
  for (const [, event] of tree.entries(store.history, idKey(revision))) yield event;
}

/** Copies the value. */
export function putKey(
  store: EtcdStore,
  revision: number,
  { key, value, lease }: Pick<KeyValue, "key" | "value" | "lease">,
): EtcdStore {
  const prevKv = tree.get(store.keys, key);
  const kv: KeyValue = {
    key,
    createRevision: prevKv?.createRevision ?? revision,
    modRevision: revision,
    version: (prevKv?.version ?? 0) + 1,
    value: new Uint8Array(value),
    lease,
  };
  const written = withPair(prevKv === undefined ? store : withoutPair(store, prevKv), kv);
  return withEvent(written, { type: Event_EventType.PUT, kv, prevKv });
}

/** Edits each tree once: one call may delete every key of the store. */
export function deleteKeys(
  store: EtcdStore,
  revision: number,
  pairs: readonly KeyValue[],
): EtcdStore {
  if (pairs.length === 0) return store;
  const keys = tree.edit(store.keys);
  const history = tree.edit(store.history);
  const leased = new Map<bigint, tree.Edit<true> | undefined>();
  let { keyBytes, historyBytes } = store;
  for (const [i, prevKv] of pairs.entries()) {
    const { key, lease } = prevKv;
    const kv = KeyValue.make({ key, modRevision: revision });
    const event = { type: Event_EventType.DELETE, kv, prevKv };
    keys.remove(key);
    history.set(positionOf(revision, store.history.size + i), event);
    keyBytes -= pairBytes(prevKv);
    historyBytes += eventBytes(event);
    if (!leased.has(lease)) {
      const found = findLease(store, lease);
      leased.set(lease, found && tree.edit(found.keys));
    }
    leased.get(lease)?.remove(key);
  }
  let next = {
    ...store,
    revision,
    keys: keys.done(),
    keyBytes,
    history: history.done(),
    historyBytes,
  };
  for (const [id, rest] of leased) {
    if (rest !== undefined) next = withLease(next, { ...findLease(next, id)!, keys: rest.done() });
  }
  return next;
}

/** Adds a key that is absent, without an event. */
export function withPair(store: EtcdStore, pair: KeyValue): EtcdStore {
  const keys = tree.set(store.keys, pair.key, pair);
  const next = { ...store, keys, keyBytes: store.keyBytes + pairBytes(pair) };
  const lease = findLease(store, pair.lease);
  return lease ? withLease(next, { ...lease, keys: tree.set(lease.keys, pair.key, true) }) : next;
}

function withoutPair(store: EtcdStore, pair: KeyValue): EtcdStore {
  const keys = tree.remove(store.keys, pair.key);
  const next = { ...store, keys, keyBytes: store.keyBytes - pairBytes(pair) };
  const lease = findLease(store, pair.lease);
  return lease ? withLease(next, { ...lease, keys: tree.remove(lease.keys, pair.key) }) : next;
}

/** The size of the history only grows within a revision, so it orders the events there. */
const positionOf = (revision: number, size: number): Key => (idKey(revision) + idKey(size)) as Key;

/** Appends to the history. */
export function withEvent(store: EtcdStore, event: KeyEvent): EtcdStore {
  const { modRevision } = event.kv;
  const position = positionOf(modRevision, store.history.size);
  return {
    ...store,
    revision: Math.max(store.revision, modRevision),
    history: tree.set(store.history, position, event),
    historyBytes: store.historyBytes + eventBytes(event),
  };
}

export function compactTo(store: EtcdStore, revision: number): EtcdStore {
  let { historyBytes } = store;
  const history = tree.edit(store.history);
  for (const [position, event] of tree.entries(store.history, EMPTY_KEY, idKey(revision))) {
    history.remove(position);
    historyBytes -= eventBytes(event);
  }
  return { ...store, compacted: revision, history: history.done(), historyBytes };
}

/** Compacts the oldest revisions until the history fits its limits. The newest one stays. */
export function boundHistory(store: EtcdStore): EtcdStore {
  let bounded = store;
  while (bounded.history.size > HISTORY_EVENTS || bounded.historyBytes > HISTORY_BYTES) {
    const oldest = tree.first(bounded.history).value.kv.modRevision;
    if (oldest === bounded.revision) break;
    bounded = compactTo(bounded, oldest + 1);
  }
  return bounded;
}
