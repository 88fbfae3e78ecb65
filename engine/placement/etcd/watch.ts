/**
 * The watches of one stream. A watch is a position in the member's event log, and nothing is queued
 * for it. It is idle until one of its keys changes, and only pending watches read the log. One that
 * falls behind both the log and the history is cancelled with the compacted revision.
 */
import { isEmptyRange, type KeyRange } from "../../base/range.ts";
import { WatchCreateRequest_FilterType as Filter } from "../../protocol/gen/etcdserverpb.ts";
import type {
  WatchCreateRequest,
  WatchRequest,
  WatchResponse,
} from "../../protocol/gen/etcdserverpb.ts";
import { Event_EventType } from "../../protocol/gen/mvccpb.ts";
import { type EventLog, eventsIn, extendBackwards, revisionsFrom } from "./event-log.ts";
import { MAX_WATCH_KEY_BYTES, MAX_WATCHES_PER_STREAM, WATCH_RESPONSE_BYTES } from "./limits.ts";
import { type EtcdStore, eventBytes, type KeyEvent, rangeOf } from "./store.ts";

export interface Watch {
  readonly id: number;
  readonly range: KeyRange;
  /** No earlier revision remains to be sent. An idle watch does not advance it. */
  readonly next: number;
  readonly puts: boolean;
  readonly deletes: boolean;
  readonly prevKv: boolean;
  readonly progress: "off" | "on" | "due";
}

/** A response, and the revision for its header. */
export type Notification = Partial<WatchResponse> & { readonly revision: number };

export interface WatchSet {
  /** The watches that have sent every event of their keys. */
  readonly idle: readonly Watch[];
  /** The watches that may have something to send, in the order in which they are served. */
  readonly pending: readonly Watch[];
  readonly nextId: number;
  /** The answer to the last request, until it is sent. */
  readonly answer: Notification | undefined;
  readonly progressRequested: boolean;
}

/** What the watches of all streams read in one step, and the work that they may still do. */
export interface WatchReader {
  readonly store: EtcdStore;
  log: EventLog;
  /** In bytes of events. The watch that exhausts it still finishes its response. */
  budget: number;
}

export const NO_WATCHES: WatchSet = {
  idle: [],
  pending: [],
  nextId: 0,
  answer: undefined,
  progressRequested: false,
};

/** The id in a response that is about no single watch. */
const NO_ID = -1;
/** The position of a watch that was created below the compacted revision. */
const TOO_OLD = -1;
/** Charged for each revision that a watch looks at. */
const LOOKUP_COST = 128;

export const watchCount = ({ idle, pending }: WatchSet): number => idle.length + pending.length;

export function onWatchRequest(
  set: WatchSet,
  { requestUnion: request }: WatchRequest,
  store: EtcdStore,
  isMemberFull: boolean,
): WatchSet {
  const { revision } = store;
  if (request === undefined) return set;
  if (request.case === "progressRequest") return { ...set, progressRequested: true };
  if (request.case === "createRequest") {
    const cancelReason = checkCreate(set, request.value, isMemberFull);
    if (cancelReason === undefined) return create(set, request.value, store);
    const answer = { revision, watchId: NO_ID, created: true, canceled: true, cancelReason };
    return { ...set, answer };
  }
  const { watchId } = request.value;
  const stays = ({ id }: Watch): boolean => id !== watchId;
  const rest = { ...set, idle: set.idle.filter(stays), pending: set.pending.filter(stays) };
  if (watchCount(rest) === watchCount(set)) return set;
  return { ...rest, answer: { revision, watchId, canceled: true } };
}

/** Makes the chosen idle watches pending. They have seen all revisions before `next`. */
export function wake(set: WatchSet, next: number, isChosen: (watch: Watch) => boolean): WatchSet {
  if (!set.idle.some(isChosen)) return set;
  const idle: Watch[] = [];
  const pending = [...set.pending];
  for (const watch of set.idle) {
    if (isChosen(watch)) pending.push({ ...watch, next: Math.max(watch.next, next) });
    else idle.push(watch);
  }
  return { ...set, idle, pending };
}

/** `next` as for `wake`. */
export function withProgressDue(set: WatchSet, next: number): WatchSet {
  const woken = wake(set, next, ({ progress }) => progress !== "off");
  if (woken.pending.length === 0) return set;
  const pending = woken.pending.map((watch): Watch =>
    watch.progress === "on" ? { ...watch, progress: "due" } : watch,
  );
  return { ...woken, pending };
}

/** What the stream sends next, if anything. Watches stay pending if the budget ends. */
export function poll(set: WatchSet, reader: WatchReader): readonly [WatchSet, Notification?] {
  if (set.answer !== undefined) return [{ ...set, answer: undefined }, set.answer];
  const { revision } = reader.store;
  const idle = [...set.idle];
  for (const [i, watch] of set.pending.entries()) {
    if (reader.budget <= 0) return [{ ...set, idle, pending: set.pending.slice(i) }];
    const [advanced, notification] = pollWatch(watch, reader);
    const isCurrent = advanced !== undefined && advanced.next > revision;
    if (isCurrent) idle.push(advanced);
    if (notification === undefined) continue;
    const pending = set.pending.slice(i + 1);
    if (advanced !== undefined && !isCurrent) pending.push(advanced);
    return [{ ...set, idle, pending }, notification];
  }
  const polled = { ...set, idle, pending: [] };
  if (!set.progressRequested || idle.some(({ next }) => next > revision + 1)) return [polled];
  return [
    { ...polled, progressRequested: false },
    { revision, watchId: NO_ID },
  ];
}

const idsOf = ({ idle, pending }: WatchSet): ReadonlySet<number> =>
  new Set([...idle, ...pending].map(({ id }) => id));

function checkCreate(
  set: WatchSet,
  request: WatchCreateRequest,
  isMemberFull: boolean,
): string | undefined {
  if (isMemberFull || watchCount(set) >= MAX_WATCHES_PER_STREAM) return "too many watches";
  if (request.key.length + request.rangeEnd.length > MAX_WATCH_KEY_BYTES) {
    return `the watched range has more than ${MAX_WATCH_KEY_BYTES} bytes`;
  }
  if (isEmptyRange(rangeOf(request))) return "mvcc: watcher range is empty";
  if (request.watchId === 0 || !idsOf(set).has(request.watchId)) return undefined;
  return "mvcc: duplicate watch ID provided on the WatchStream";
}

function create(set: WatchSet, request: WatchCreateRequest, store: EtcdStore): WatchSet {
  const { revision, compacted } = store;
  const start = request.startRevision > 0 ? request.startRevision : revision + 1;
  const taken = idsOf(set);
  let free = set.nextId;
  while (taken.has(free)) free += 1;
  const watch: Watch = {
    id: request.watchId === 0 ? free : request.watchId,
    range: rangeOf(request),
    next: start < compacted ? TOO_OLD : start,
    puts: !request.filters.includes(Filter.NOPUT),
    deletes: !request.filters.includes(Filter.NODELETE),
    prevKv: request.prevKv,
    progress: request.progressNotify ? "on" : "off",
  };
  const answer = { revision, watchId: watch.id, created: true };
  return { ...set, pending: [...set.pending, watch], nextId: free + 1, answer };
}

function pollWatch(watch: Watch, reader: WatchReader): readonly [Watch | undefined, Notification?] {
  const { store, log } = reader;
  const { revision, compacted } = store;
  const watchId = watch.id;
  reader.budget -= LOOKUP_COST;
  if (watch.next < log.first) {
    if (watch.next < compacted) {
      return [undefined, { revision, watchId, canceled: true, compactRevision: compacted }];
    }
    reader.log = extendBackwards(log, store, watch.next);
    reader.budget -= reader.log.bytes - log.bytes;
  }
  // The client has seen more than this member has applied. Progress would move it back.
  if (watch.next > revision + 1) return [watch];
  const { events, next } = collect(watch, reader);
  const advanced: Watch = { ...watch, next, progress: watch.progress === "off" ? "off" : "on" };
  if (events.length === 0 && watch.progress !== "due") return [advanced];
  return [advanced, { revision: next - 1, watchId, events }];
}

/** Whole revisions only: a client resumes after the revision of its last event. */
function collect(watch: Watch, reader: WatchReader): { events: KeyEvent[]; next: number } {
  const events: KeyEvent[] = [];
  let bytes = 0;
  for (const revision of revisionsFrom(reader.log, watch.next)) {
    if (bytes >= WATCH_RESPONSE_BYTES) return { events, next: revision.number };
    reader.budget -= LOOKUP_COST;
    for (const event of eventsIn(revision, watch.range)) {
      reader.budget -= eventBytes(event);
      if (!(event.type === Event_EventType.PUT ? watch.puts : watch.deletes)) continue;
      events.push(watch.prevKv ? event : { type: event.type, kv: event.kv, prevKv: undefined });
      bytes += eventBytes(event);
    }
  }
  return { events, next: reader.log.last + 1 };
}
