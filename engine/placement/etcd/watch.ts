/**
 * The watches of one stream. A watch is a position in the replicated history, and nothing is queued
 * for it. One that falls behind the history is cancelled with the compacted revision.
 */
import { inRange } from "../../base/bytes.ts";
import { isEmptyRange, type KeyRange } from "../../base/range.ts";
import { WatchCreateRequest_FilterType as Filter } from "../../protocol/gen/etcdserverpb.ts";
import type {
  WatchCreateRequest,
  WatchRequest,
  WatchResponse,
} from "../../protocol/gen/etcdserverpb.ts";
import { Event_EventType } from "../../protocol/gen/mvccpb.ts";
import { MAX_WATCH_KEY_BYTES, MAX_WATCHES_PER_STREAM, WATCH_RESPONSE_BYTES } from "./limits.ts";
import { type EtcdStore, eventBytes, eventsFrom, type KeyEvent, rangeOf } from "./store.ts";

export interface Watch {
  readonly id: number;
  readonly range: KeyRange;
  /** The first revision that has not been sent. */
  readonly next: number;
  readonly puts: boolean;
  readonly deletes: boolean;
  readonly prevKv: boolean;
  readonly progress: "off" | "on" | "due";
}

/** A response, and the revision for its header. */
export type Notification = Partial<WatchResponse> & { readonly revision: number };

export interface WatchSet {
  /** In the order in which they may send. */
  readonly watches: readonly Watch[];
  readonly nextId: number;
  /** The answer to the last request, until it is sent. */
  readonly answer: Notification | undefined;
  readonly progressRequested: boolean;
}

export const NO_WATCHES: WatchSet = {
  watches: [],
  nextId: 0,
  answer: undefined,
  progressRequested: false,
};

/** The id in a response that is about no single watch. */
const NO_ID = -1;

export function onWatchRequest(
  set: WatchSet,
  { requestUnion: request }: WatchRequest,
  revision: number,
  isMemberFull: boolean,
): WatchSet {
  if (request === undefined) return set;
  if (request.case === "progressRequest") return { ...set, progressRequested: true };
  if (request.case === "createRequest") {
    const cancelReason = checkCreate(set, request.value, isMemberFull);
    if (cancelReason === undefined) return create(set, request.value, revision);
    const answer = { revision, watchId: NO_ID, created: true, canceled: true, cancelReason };
    return { ...set, answer };
  }
  const { watchId } = request.value;
  const watches = set.watches.filter(({ id }) => id !== watchId);
  if (watches.length === set.watches.length) return set;
  return { ...set, watches, answer: { revision, watchId, canceled: true } };
}

/** What the stream sends next, if anything. */
export function poll(set: WatchSet, store: EtcdStore): readonly [WatchSet, Notification?] {
  if (set.answer !== undefined) return [{ ...set, answer: undefined }, set.answer];
  const polled: Watch[] = [];
  for (const [i, watch] of set.watches.entries()) {
    const [advanced, notification] = pollWatch(watch, store);
    if (advanced !== undefined) polled.push(advanced);
    if (notification === undefined) continue;
    return [{ ...set, watches: [...set.watches.slice(i + 1), ...polled] }, notification];
  }
  const { revision } = store;
  if (set.progressRequested && polled.every(({ next }) => next === revision + 1)) {
    return [
      { ...set, watches: polled, progressRequested: false },
      { revision, watchId: NO_ID },
    ];
  }
  return [{ ...set, watches: polled }];
}

export const withProgressDue = (set: WatchSet): WatchSet => ({
  ...set,
  watches: set.watches.map((watch) =>
    watch.progress === "on" ? { ...watch, progress: "due" } : watch,
  ),
});

function checkCreate(
  set: WatchSet,
  request: WatchCreateRequest,
  isMemberFull: boolean,
): string | undefined {
  if (isMemberFull || set.watches.length >= MAX_WATCHES_PER_STREAM) return "too many watches";
  if (request.key.length + request.rangeEnd.length > MAX_WATCH_KEY_BYTES) {
    return `the watched range has more than ${MAX_WATCH_KEY_BYTES} bytes`;
  }
  if (isEmptyRange(rangeOf(request))) return "mvcc: watcher range is empty";
  if (request.watchId === 0 || set.watches.every(({ id }) => id !== request.watchId))
    return undefined;
  return "mvcc: duplicate watch ID provided on the WatchStream";
}

function create(set: WatchSet, request: WatchCreateRequest, revision: number): WatchSet {
  const taken = new Set(set.watches.map(({ id }) => id));
  let free = set.nextId;
  while (taken.has(free)) free += 1;
  const watch: Watch = {
    id: request.watchId === 0 ? free : request.watchId,
    range: rangeOf(request),
    next: request.startRevision > 0 ? request.startRevision : revision + 1,
    puts: !request.filters.includes(Filter.NOPUT),
    deletes: !request.filters.includes(Filter.NODELETE),
    prevKv: request.prevKv,
    progress: request.progressNotify ? "on" : "off",
  };
  const answer = { revision, watchId: watch.id, created: true };
  return { ...set, watches: [...set.watches, watch], nextId: free + 1, answer };
}

function pollWatch(watch: Watch, store: EtcdStore): readonly [Watch | undefined, Notification?] {
  const { revision, compacted } = store;
  const watchId = watch.id;
  if (watch.next < compacted) {
    return [undefined, { revision, watchId, canceled: true, compactRevision: compacted }];
  }
  // The client has seen more than this member has applied. Progress would move it back.
  if (watch.next > revision + 1) return [watch];
  if (watch.next > revision && watch.progress !== "due") return [watch];
  const { events, next } = collect(watch, store);
  const advanced: Watch = { ...watch, next, progress: watch.progress === "off" ? "off" : "on" };
  if (events.length === 0 && watch.progress !== "due") return [advanced];
  return [advanced, { revision: next - 1, watchId, events }];
}

/** Whole revisions only: a client resumes after the revision of its last event. */
function collect(watch: Watch, store: EtcdStore): { events: KeyEvent[]; next: number } {
  const events: KeyEvent[] = [];
  let bytes = 0;
  for (const event of eventsFrom(store, watch.next)) {
    const { key, modRevision } = event.kv;
    if (bytes >= WATCH_RESPONSE_BYTES && modRevision !== events.at(-1)?.kv.modRevision) {
      return { events, next: modRevision };
    }
    const isWanted = event.type === Event_EventType.PUT ? watch.puts : watch.deletes;
    if (!isWanted || !inRange(key, watch.range.start, watch.range.end)) continue;
    events.push(watch.prevKv ? event : { ...event, prevKv: undefined });
    bytes += eventBytes(event);
  }
  return { events, next: store.revision + 1 };
}
