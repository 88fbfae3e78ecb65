/**
 * Serves watch streams. Any member does, from what it has applied, so a watch outlives a change of
 * leader. A member that stays without a leader ends its streams, and clients resume elsewhere.
 */
import { idKey } from "../../base/big-endian.ts";
import type { Ticket } from "../../base/ids.ts";
import * as tree from "../../base/tree.ts";
import { INVALID_ARGUMENT, UNAVAILABLE } from "../../protocol/status.ts";
import { endStream, readStream, sendStream, type StreamInput } from "../../protocol/stream.ts";
import { leader, term } from "../../raft/query.ts";
import type { Turn } from "../turn.ts";
import type { WatchCall } from "../types.ts";
import { COMPACTED } from "./errors.ts";
import { etcdOf } from "./gc-keys.ts";
import { memberHeader } from "./key-call.ts";
import { MAX_WATCHES } from "./limits.ts";
import { watchReplyOf, watchRequestOf } from "./watch-protocols.ts";
import { initialWatching, type WatchStream } from "./watch-state.ts";
import { NO_WATCHES, onWatchRequest, poll, withProgressDue } from "./watch.ts";
import { pollKeyspaces } from "../keyspaces/watch.ts";

const PROGRESS_INTERVAL_MS = 5000;
const LEADERLESS_ELECTIONS = 3;

export function onStream(turn: Turn, input: StreamInput<WatchCall>): void {
  const { ticket } = input;
  if (input.event === "opened") {
    const { call } = input;
    onRequest(turn, { ticket, method: call.method, set: NO_WATCHES, writable: true }, call);
    return;
  }
  const stream = tree.get(turn.draft.watching.streams, idKey(ticket));
  if (stream === undefined) return;
  if (input.event === "message") onRequest(turn, stream, input.call);
  else if (input.event === "writable") sendNext(turn, { ...stream, writable: true });
  else if (input.event === "cancelled") replaceStream(turn, ticket, undefined);
}

/** Call at the end of a step. */
export function notifyWatches(turn: Turn): void {
  const { watching, catalog } = turn.draft;
  if (watching.streams.size === 0) return;
  const revision = etcdOf(catalog).revision + catalog.keyspaces.revision;
  if (revision === watching.revision) return;
  turn.draft.watching = { ...watching, revision };
  for (const [, stream] of tree.entries(watching.streams)) sendNext(turn, stream);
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
      sendNext(turn, { ...stream, set: withProgressDue(stream.set) });
    }
  }
}

function onRequest(turn: Turn, stream: WatchStream, call: WatchCall): void {
  const { catalog, watching } = turn.draft;
  if (call.method === "WatchKeyspaces") {
    if (watching.streams.size < MAX_WATCHES) sendNext(turn, stream);
    else end(turn, stream.ticket, INVALID_ARGUMENT, "too many watches");
    return;
  }
  const isFull = watching.watchCount >= MAX_WATCHES;
  const set = onWatchRequest(stream.set, watchRequestOf(call), etcdOf(catalog).revision, isFull);
  if (stream.method === "EtcdWatch") {
    if (set.answer === undefined) turn.effects.push(readStream(stream.ticket));
    sendNext(turn, { ...stream, set });
  } else if (set.answer?.cancelReason === undefined) {
    sendNext(turn, { ...stream, set: { ...set, answer: undefined } });
  } else {
    end(turn, stream.ticket, INVALID_ARGUMENT, set.answer.cancelReason);
  }
}

/** Keeps `stream`, and sends its next response if it may. */
function sendNext(turn: Turn, stream: WatchStream): void {
  const { catalog, config, raft } = turn.draft;
  const { ticket, method } = stream;
  if (!stream.writable) return replaceStream(turn, ticket, stream);
  if (method === "WatchKeyspaces") {
    const next = pollKeyspaces(catalog, stream.sent ?? 0);
    if (next === undefined) return replaceStream(turn, ticket, stream);
    turn.effects.push(sendStream(ticket, { method, response: next.response }));
    return replaceStream(turn, ticket, { ...stream, sent: next.revision, writable: false });
  }
  const [set, notification] = poll(stream.set, etcdOf(catalog));
  replaceStream(turn, ticket, { ticket, method, set, writable: notification === undefined });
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

function replaceStream({ draft }: Turn, ticket: Ticket, stream: WatchStream | undefined): void {
  const edit = tree.edit(draft.watching.streams);
  const old = stream === undefined ? edit.remove(idKey(ticket)) : edit.set(idKey(ticket), stream);
  const streams = edit.done();
  const added = (stream?.set.watches.length ?? 0) - (old?.set.watches.length ?? 0);
  const watchCount = draft.watching.watchCount + added;
  draft.watching =
    streams.size === 0 ? initialWatching() : { ...draft.watching, streams, watchCount };
}
