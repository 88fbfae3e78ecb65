/**
 * Changes the log, and tracks how much of it is durable. All changes to log, term and vote in one
 * step become one `persist` effect. Messages that depend on it are held until it is durable.
 */
import type { LogIndex, Ticket } from "../base/ids.ts";
import type { History } from "./configuration.ts";
import type { MutableProgress } from "./progress.ts";
import type { Held, Write } from "./state.ts";
import type { Turn } from "./turn.ts";
import type { Entry, HardState, RaftMessage } from "./types.ts";
import { assert } from "../base/assert.ts";
import { minIndex, nextIndex, nextTicket, plusIndex } from "../base/ids.ts";
import { NONE, withLast, withoutFirst } from "../base/lists.ts";
import { createWire } from "../base/wire.ts";
import { decodeConfigurationEntry } from "./codec.ts";
import { inForce, members, rolledBack } from "./configuration.ts";
import * as logs from "./log.ts";
import { newProgress } from "./progress.ts";
import { send } from "./turn.ts";

/** Appends a leader's proposals, and returns the index of the first. */
export function appendOwn(
  turn: Turn,
  type: Entry["type"],
  commands: readonly Uint8Array[],
): LogIndex {
  const { draft } = turn;
  assert(draft.role === "leader", "only a leader appends entries of its own");
  const first = nextIndex(draft.log.last);
  const { term } = draft;
  const entries = commands.map((data, i) => ({ index: plusIndex(first, i), term, type, data }));
  for (const entry of entries) draft.uncommittedBytes += logs.entrySize(entry);
  appendEntries(turn, entries);
  turn.flush = true;
  return first;
}

/** Appends `entries`. A configuration among them takes effect at once. */
export function appendEntries(turn: Turn, entries: readonly Entry[]): void {
  const { draft } = turn;
  draft.log = logs.append(draft.log, entries);
  let changed = false;
  for (const entry of entries) {
    if (entry.type !== "configuration") continue;
    draft.history = withEntry(draft.history, entry);
    changed = true;
  }
  if (changed && draft.role === "leader") matchPeers(turn);
}

/** `history` with the configuration that `entry` holds. */
export function withEntry(history: History, entry: Entry): History {
  const decoded = decodeConfigurationEntry(entry.data, createWire());
  assert(decoded !== undefined, "a configuration entry holds a configuration");
  assert(entry.index > inForce(history).index, "configurations are in the order of the log");
  return [...history, { index: entry.index, configuration: decoded.configuration }];
}

/** Removes the entries after `last`, and reverts their configurations. */
export function truncate(turn: Turn, last: LogIndex): void {
  const { draft } = turn;
  assert(draft.role !== "leader", "a leader never removes entries of its log");
  assert(last >= draft.commit, "a committed entry is never removed");
  draft.log = logs.truncateAfter(draft.log, last);
  draft.history = rolledBack(draft.history, last);
  markUnwrittenAfter(turn, last);
}

/** Marks entries after `last` as neither written nor durable, also for writes in flight. */
export function markUnwrittenAfter(turn: Turn, last: LogIndex): void {
  const { draft } = turn;
  draft.written = minIndex(draft.written, last);
  draft.durable = minIndex(draft.durable, last);
  draft.writes = draft.writes.map((write) => ({
    ticket: write.ticket,
    last: minIndex(write.last, last),
    hardState: write.hardState,
  }));
}

/** Rebuilds the leader's `peers` after a configuration change. */
function matchPeers(turn: Turn): void {
  const { draft } = turn;
  const { id } = draft.config;
  const peers: MutableProgress[] = [];
  for (const peer of members(inForce(draft.history).configuration)) {
    if (peer === id) continue;
    const known = draft.peers.find((progress) => progress.peer === peer);
    // Probe with the newest entry, so that the first response shows where the logs diverge.
    peers.push(known ?? newProgress(peer, draft.log.last, turn.now));
  }
  draft.peers = peers;
  turn.ownsPeers = true;
  turn.fresh = 0;
  turn.recount = true;
}

/** Emits the step's one write, and holds the messages that depend on it. */
export function handOver(turn: Turn): void {
  const { draft, effects } = turn;
  const { written, writtenHardState: old } = draft;
  const hasEntries = draft.log.last > written;
  // The commit index alone needs no write: after a restart the leader sends it again.
  if (hasEntries || draft.term !== old.term || draft.vote !== old.vote) {
    const hardState = currentHardState(turn);
    const isNew = hasEntries
      ? draft.term !== old.term || draft.vote !== old.vote || draft.commit !== old.commit
      : true;
    assert(hardState.term >= old.term, "the term on the disk never falls");
    assert(hardState.commit >= old.commit, "the commit index on the disk never falls");
    const ticket = beginWrite(turn, draft.log.last, hardState);
    effects.push({
      type: "persist",
      ticket,
      hardState: isNew ? hardState : undefined,
      entries: hasEntries ? logs.slice(draft.log, nextIndex(written), draft.log.last) : NONE,
    });
  }
  assert(draft.durable <= draft.written, "only written entries are durable");
  assert(draft.written === draft.log.last, "a step emits all new entries for writing");
  if (turn.held.length > 0) releaseOrHold(turn);
}

export function currentHardState(turn: Turn): HardState {
  return { term: turn.draft.term, vote: turn.draft.vote, commit: turn.draft.commit };
}

/**
 * Registers a write that makes `hardState` and the log up to `last` durable, under a new ticket.
 */
export function beginWrite(turn: Turn, last: LogIndex, hardState: HardState): Ticket {
  const { draft } = turn;
  const ticket = nextTicket(draft.ticket);
  const write: Write = { ticket, last, hardState };
  draft.ticket = ticket;
  draft.writes = withLast(draft.writes, write);
  draft.written = last;
  draft.writtenHardState = hardState;
  return ticket;
}

function releaseOrHold(turn: Turn): void {
  const { draft } = turn;
  if (draft.durableTicket === draft.ticket) {
    for (const { to, message } of turn.held) send(turn, to, message);
    return;
  }
  for (const { to, message } of turn.held)
    draft.held = withLast(draft.held, { ticket: draft.ticket, to, message });
}

/** All writes up to `ticket` are durable. Returns the messages that waited for them, in order. */
export function onDurable(turn: Turn, ticket: Ticket): readonly Held[] {
  const { draft } = turn;
  assert(ticket <= draft.ticket, "only what was handed over becomes durable");
  if (ticket <= draft.durableTicket) return NONE;
  draft.durableTicket = ticket;
  let done = 0;
  while (done < draft.writes.length && draft.writes[done]!.ticket <= ticket) done += 1;
  const write = draft.writes[done - 1];
  if (write !== undefined) {
    assert(write.last <= draft.log.last, "what is durable is in the log");
    draft.durable = write.last;
    draft.durableHardState = write.hardState;
    draft.writes = withoutFirst(draft.writes, done);
  }
  turn.recount = true;
  endRestore(turn);
  if (draft.held.length === 0) return NONE;
  let ready = 0;
  while (ready < draft.held.length && draft.held[ready]!.ticket <= ticket) ready += 1;
  const released = ready === draft.held.length ? draft.held : draft.held.slice(0, ready);
  draft.held = withoutFirst(draft.held, ready);
  return released;
}

/** A restore ends once the snapshot is both durable and applied. */
export function endRestore(turn: Turn): void {
  const { draft } = turn;
  const { restoring } = draft;
  if (restoring === undefined) return;
  if (draft.durableTicket >= restoring.ticket && draft.applied >= restoring.index) {
    draft.restoring = undefined;
  }
}

/** Discards the held messages, because their term is over. */
export function dropHeld(turn: Turn): void {
  turn.held = NONE;
  turn.draft.held = NONE;
}

/** True if `later` makes `earlier` redundant: acknowledgments of appends are cumulative. */
export function supersedes(later: Held | undefined, earlier: Held): boolean {
  if (later === undefined || later.to !== earlier.to) return false;
  const a: RaftMessage = earlier.message;
  const b: RaftMessage = later.message;
  if (a.type !== "append_response" || b.type !== "append_response") return false;
  return !a.rejected && !b.rejected && b.index >= a.index && b.sentAt >= a.sentAt;
}
