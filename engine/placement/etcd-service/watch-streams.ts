/**
 * Serves watch streams. Any member does, from what it has applied, so a watch outlives a change of
 * leader. A member that stays without a leader ends its streams, and clients resume elsewhere.
 * Responses are sent at the end of a step, within a budget, because this thread also issues
 * timestamps. The other streams wait for the next step.
 */
import { idKey } from "../../base/big-endian.ts";
import { keyAfter } from "../../base/bytes.ts";
import type { Ticket } from "../../base/ids.ts";
import * as tree from "../../base/tree.ts";
import { INVALID_ARGUMENT, UNAVAILABLE } from "../../protocol/status.ts";
import { endStream, readStream, sendStream, type StreamInput } from "../../protocol/stream.ts";
import { leader, term } from "../../raft/query.ts";
import type { Turn } from "../turn.ts";
import type { WatchCall } from "../types.ts";
import { COMPACTED } from "../etcd/errors.ts";
import {
  boundLog,
  emptyLogAfter,
  extendForwards,
  hasKeyIn,
  keysChangedFrom,
} from "../etcd/event-log.ts";
import { etcdOf } from "../etcd/gc-keys.ts";
import { memberHeader } from "./key-call.ts";
import { KEY_OVERHEAD_BYTES, MAX_WATCHES, WATCH_STEP_BYTES } from "../etcd/limits.ts";
import { watchReplyOf, watchRequestOf } from "./watch-protocols.ts";
import { initialWatching, type WatchStream } from "../watch-state.ts";
import {
  NO_WATCHES,
  onWatchRequest,
  poll,
  wake,
  watchCount,
  withProgressDue,
} from "../etcd/watch.ts";
import type { WatchReader } from "../etcd/watch.ts";
import { pollKeyspaces } from "./keyspace-watch.ts";

const PROGRESS_INTERVAL_MS = 5000;
const LEADERLESS_ELECTIONS = 3;

export function onStream(turn: Turn, input: StreamInput<WatchCall>): void {
  const { ticket } = input;
  if (input.event === "opened") {
    const { call } = input;
    if (turn.draft.watching.streams.size === 0)
      turn.draft.watching = initialWatching(etcdOf(turn.draft.catalog).revision);
    onRequest(turn, { ticket, method: call.method, set: NO_WATCHES, writable: true }, call);
    return;
  }
  const stream = tree.get(turn.draft.watching.streams, idKey(ticket));
  if (stream === undefined) return;
  if (input.event === "message") onRequest(turn, stream, input.call);
  else if (input.event === "writable") markReady(turn, { ...stream, writable: true });
  else if (input.event === "cancelled") replaceStream(turn, ticket, undefined);
}

/** Call after each applied entry: the next one may compact this one's events. */
export function recordEvents({ draft }: Turn): void {
  if (draft.watching.streams.size === 0) return;
  const log = extendForwards(draft.watching.log, etcdOf(draft.catalog));
  if (log !== draft.watching.log) draft.watching = { ...draft.watching, log };
}

/** Call at the end of a step. */
export function notifyWatches(turn: Turn): void {
  const { draft } = turn;
  if (draft.watching.streams.size === 0) return;
  recordEvents(turn);
  wakeWatches(turn);
  const { ready, readyFrom, log } = draft.watching;
  if (ready.size === 0 && log.bytes === 0) return;
  const reader: WatchReader = { store: etcdOf(draft.catalog), log, budget: WATCH_STEP_BYTES };
  let next = readyFrom;
  for (const [key] of [
    ...tree.entries(ready, readyFrom),
    ...(readyFrom === "" ? [] : tree.entries(ready, undefined, readyFrom)),
  ]) {
    if (reader.budget <= 0) break;
    sendNext(turn, tree.get(draft.watching.streams, key)!, reader);
    next = keyAfter(key);
  }
  const kept =
    draft.watching.pendingCount === 0
      ? emptyLogAfter(log.last)
      : boundLog(reader.log, reader.store.compacted);
  draft.watching = { ...draft.watching, readyFrom: next, log: kept };
}

/** Looks each idle watch up in the keys that this step has changed. */
function wakeWatches(turn: Turn): void {
  const { watching, catalog } = turn.draft;
  const { log, streams } = watching;
  const keyspaceRevision = catalog.keyspaces.revision;
  const hasNewKeyspaces = keyspaceRevision !== watching.keyspaceRevision;
  if (log.last === watching.revision && !hasNewKeyspaces) return;
  turn.draft.watching = { ...watching, revision: log.last, keyspaceRevision };
  const next = watching.revision + 1;
  const hasGap = log.first > next;
  const changed = keysChangedFrom(log, next);
  for (const [, stream] of tree.entries(streams)) {
    const set = wake(stream.set, next, ({ range }) => hasGap || hasKeyIn(changed, range));
    const isDue = stream.method === "WatchKeyspaces" ? hasNewKeyspaces : set.progressRequested;
    if (set !== stream.set || isDue) markReady(turn, { ...stream, set });
  }
}

export function tickWatches(turn: Turn): void {
  const { watching, raft, config, discovery } = turn.draft;
  if (watching.streams.size === 0) return;
  const nowMs = turn.now.monotonicMs;
  const hasLeader = leader(raft) !== undefined && !discovery.removed;
  const leaderlessSinceMs = hasLeader ? undefined : (watching.leaderlessSinceMs ?? nowMs);
  turn.draft.watching = { ...watching, leaderlessSinceMs };
  if (nowMs - (leaderlessSinceMs ?? nowMs) > LEADERLESS_ELECTIONS * config.raft.electionMs) {
    for (const [, { ticket }] of tree.entries(watching.streams)) {
      // etcd's client gives up on the text "etcdserver: no leader", and resumes on any other.
      end(turn, ticket, UNAVAILABLE, "this member has lost contact with the leader");
    }
  } else if (nowMs >= watching.nextProgressMs) {
    turn.draft.watching = { ...turn.draft.watching, nextProgressMs: nowMs + PROGRESS_INTERVAL_MS };
    for (const [, stream] of tree.entries(watching.streams)) {
      const set = withProgressDue(stream.set, watching.revision + 1);
      if (set !== stream.set) markReady(turn, { ...stream, set });
    }
  }
}

function onRequest(turn: Turn, stream: WatchStream, call: WatchCall): void {
  const { catalog, watching } = turn.draft;
  if (call.method === "WatchKeyspaces") {
    if (watching.streams.size < MAX_WATCHES) markReady(turn, stream);
    else end(turn, stream.ticket, INVALID_ARGUMENT, "too many watches");
    return;
  }
  const isFull = watching.watchCount >= MAX_WATCHES;
  const set = onWatchRequest(stream.set, watchRequestOf(call), etcdOf(catalog), isFull);
  if (stream.method === "EtcdWatch") {
    if (set.answer === undefined) turn.effects.push(readStream(stream.ticket));
    markReady(turn, { ...stream, set });
  } else if (set.answer?.cancelReason === undefined) {
    markReady(turn, { ...stream, set: { ...set, answer: undefined } });
  } else {
    end(turn, stream.ticket, INVALID_ARGUMENT, set.answer.cancelReason);
  }
}

const markReady = (turn: Turn, stream: WatchStream): void =>
  replaceStream(turn, stream.ticket, stream, stream.writable);

function sendNext(turn: Turn, stream: WatchStream, reader: WatchReader): void {
  const { catalog, config, raft } = turn.draft;
  const { ticket, method } = stream;
  if (method === "WatchKeyspaces") {
    const next = pollKeyspaces(catalog, stream.sent ?? 0);
    if (next === undefined) return replaceStream(turn, ticket, stream);
    reader.budget -= catalog.keyspaces.byId.size * KEY_OVERHEAD_BYTES;
    turn.effects.push(sendStream(ticket, { method, response: next.response }));
    return replaceStream(turn, ticket, { ...stream, sent: next.revision, writable: false });
  }
  const [set, notification] = poll(stream.set, reader);
  const writable = notification === undefined;
  replaceStream(
    turn,
    ticket,
    { ticket, method, set, writable },
    writable && set.pending.length > 0,
  );
  if (notification === undefined) return;
  const header = memberHeader(catalog, config.id, term(raft));
  turn.effects.push(sendStream(ticket, watchReplyOf(method, header, notification)));
  // The next request is read only when the last one is answered.
  if (stream.set.answer !== undefined) turn.effects.push(readStream(ticket));
  if (method !== "EtcdWatch" && notification.canceled === true) {
    end(turn, ticket, COMPACTED.code, COMPACTED.message);
  }
}

function end(turn: Turn, ticket: Ticket, code: number, message: string): void {
  replaceStream(turn, ticket, undefined);
  turn.effects.push(endStream(ticket, code, message));
}

function replaceStream(
  { draft }: Turn,
  ticket: Ticket,
  stream: WatchStream | undefined,
  isReady = false,
): void {
  const { watching } = draft;
  const key = idKey(ticket);
  const edit = tree.edit(watching.streams);
  const before =
    (stream === undefined ? edit.remove(key) : edit.set(key, stream))?.set ?? NO_WATCHES;
  const after = stream?.set ?? NO_WATCHES;
  const streams = edit.done();
  draft.watching =
    streams.size === 0
      ? initialWatching()
      : {
          ...watching,
          streams,
          watchCount: watching.watchCount + watchCount(after) - watchCount(before),
          pendingCount: watching.pendingCount + after.pending.length - before.pending.length,
          ready: isReady ? tree.set(watching.ready, key, ticket) : tree.remove(watching.ready, key),
        };
}
