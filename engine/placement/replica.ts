/**
 * The Raft group and the storage of a member as one thing: carries effects of the one to the other
 * and applies what is committed. Every write waits in `writes` under its ticket until storage
 * reports it durable, and only then Raft hears of it.
 */
import { assert, fail, unreachable } from "../base/assert.ts";
import { nextIndex, nextTicket } from "../base/ids.ts";
import type { LogIndex, PeerId, Ticket } from "../base/ids.ts";
import { keepingPromises, withPromiseLength } from "../raft/promise.ts";
import { withRejection } from "../raft/rejections.ts";
import { leaseTime } from "../raft/query.ts";
import { step as stepRaft } from "../raft/step.ts";
import type { Entry, RaftEffect } from "../raft/types.ts";
import { describeStop, isDenial } from "../storage/disk.ts";
import { warnOfFailedWrite } from "../storage/write-warning.ts";
import { awaitsRetry } from "../storage/lsm/pressure.ts";
import type { ApplyState } from "../storage/lsm/types.ts";
import { step as stepStorage } from "../storage/storage.ts";
import type { LogRecord, StorageEffect, StorageInput } from "../storage/types.ts";
import { apply, withPeers } from "./catalog/catalog.ts";
import { encodeChunk } from "./catalog/catalog-codec.ts";
import { decodeCommand } from "./catalog/command-codec.ts";
import { configurationOf, generationOf, memberOf, peersAfter } from "./catalog/peers.ts";
import { recordEvents } from "./etcd-service/watch-streams.ts";
import { abdicate, onApplied, onDropped, onProposed, onStatus } from "./leader.ts";
import { GROUP } from "./state.ts";
import type { PendingWrite } from "./state.ts";
import type { Turn } from "./turn.ts";
import type { BetweenPeers, PlacementMessage } from "./types.ts";
import { chunkBytesOf } from "./config.ts";
import { inconsistency, withProblem } from "../base/problems.ts";

/** Tells Raft what it is to be told, until there is nothing more. */
export function pump(turn: Turn): void {
  for (let input = turn.raftInputs.shift(); input !== undefined; input = turn.raftInputs.shift()) {
    if (turn.draft.stopped) continue;
    const raft = keepingPromises(turn.draft.raft, turn.draft.promises);
    const { state, effects } = stepRaft(
      raft,
      turn.now.monotonicMs,
      input,
      leaseTime(turn.now, raft.config),
    );
    turn.draft.raft = state;
    for (const effect of effects) perform(turn, effect);
  }
}

function perform(turn: Turn, effect: RaftEffect): void {
  switch (effect.type) {
    case "send":
      sendTo(turn, effect.to, {
        type: "raft",
        message: withPromiseLength(effect.message, turn.draft.promises),
      });
      break;
    case "persist": {
      const { hardState, entries } = effect;
      log(turn, { type: "append", region: GROUP, hardState, entries }, effect.ticket, undefined);
      break;
    }
    case "restore": {
      const { offered } = turn;
      assert(offered !== undefined, "Raft restores only what it is offered");
      const { hardState, metadata } = effect;
      const chunks = [offered.bytes];
      const at = { index: metadata.index, term: metadata.term };
      const restored = { catalog: offered.catalog, at };
      const tables = [] as const;
      const record = {
        type: "restore",
        region: GROUP,
        hardState,
        metadata,
        chunks,
        tables,
      } as const;
      log(turn, record, effect.ticket, restored);
      break;
    }
    case "apply":
      applyEntries(turn, effect.entries);
      break;
    case "send_snapshot":
      sendSnapshot(turn, effect.to, effect.atLeast);
      break;
    case "proposed":
      onProposed(turn, effect.first);
      break;
    case "proposal_dropped":
      onDropped(turn, effect.reason);
      break;
    case "status":
      onStatus(turn, effect.role, effect.term, effect.leader);
      break;
    case "contradiction": {
      const problem = inconsistency(`PD member ${memberOf(effect.peer)}`, effect.cause);
      turn.draft.problems = withProblem(turn.draft.problems, problem, turn);
      break;
    }
    case "rejected":
      turn.draft.rejections = withRejection(turn.draft.rejections, "pd", effect, turn);
      break;
    case "read_ready":
    case "read_dropped":
      return assert(false, "reads go by the lease");
    default:
      unreachable(effect);
  }
}

type Unaddressed<Message> = Message extends BetweenPeers ? Omit<Message, "from" | "to"> : never;

export function sendTo(turn: Turn, peer: PeerId, message: Unaddressed<PlacementMessage>): void {
  const from = generationOf(turn.draft.raft.config.id);
  const to = generationOf(peer);
  turn.effects.push({ type: "send", to: memberOf(peer), message: { ...message, from, to } });
}

function applyEntries(turn: Turn, entries: readonly Entry[]): void {
  const { draft } = turn;
  for (const { index, term, type, data } of entries) {
    assert(index === nextIndex(draft.applied.index), "entries are applied in order");
    if (type === "configuration") {
      const peers = peersAfter(draft.catalog.peers, data, draft.wire);
      if (peers === undefined) return stopAtEntry(turn, index, "not a change of one member");
      draft.applied = { index, term };
      draft.catalog = withPeers(draft.catalog, peers);
      onApplied(turn, index, term, { type: "done" });
      continue;
    }
    if (data.length === 0) {
      draft.applied = { index, term };
      onApplied(turn, index, term, undefined);
      continue;
    }
    const command = decodeCommand(data, draft.wire);
    if (!command.ok) return stopAtEntry(turn, index, command.reason);
    draft.applied = { index, term };
    const { catalog, outcome } = apply(draft.catalog, command.value);
    draft.catalog = catalog;
    recordEvents(turn);
    onApplied(turn, index, term, outcome);
  }
  turn.raftInputs.push({ type: "applied", index: draft.applied.index });
}

/** To skip the entry would make this member's catalog differ from the others'. */
function stopAtEntry(turn: Turn, index: LogIndex, cause: string): void {
  turn.draft.stopped = true;
  abdicate(turn);
  const reason = `Raft entry ${index} is malformed (${cause}). Remove this member, and start it with an empty directory. If a majority of the members stops like this, run rutile ctl recover-pd`;
  turn.effects.push({ type: "stop", reason });
}

function sendSnapshot(turn: Turn, to: PeerId, atLeast: LogIndex): void {
  const { applied, catalog, config, raft, wire } = turn.draft;
  assert(applied.index >= atLeast, "the state machine is not behind its own log");
  const metadata = { ...applied, configuration: configurationOf(catalog.peers) };
  const chunk = encodeChunk(catalog, undefined, chunkBytesOf(config), wire);
  if (chunk.next !== undefined) {
    const times = { firstSentMs: turn.now.monotonicMs, lastSentMs: turn.now.monotonicMs };
    const transfer = { to, term: raft.term, metadata, catalog, sequence: 0, chunk, ...times };
    turn.snapshotEvents.push({ type: "send", transfer });
    return;
  }
  const { bytes } = chunk;
  sendTo(turn, to, { type: "snapshot", term: raft.term, metadata, bytes });
  // The snapshot travels in one message. If that is lost, Raft finds out as with any other.
  turn.raftInputs.push({ type: "snapshot_sent", peer: to, index: applied.index, ok: true });
}

/** Writes `record`; Raft hears of it under `raftTicket` when it is durable. */
function log(
  turn: Turn,
  record: LogRecord,
  raftTicket: Ticket | undefined,
  restored: PendingWrite["restored"],
): void {
  const { draft } = turn;
  const ticket = nextTicket(draft.ticket);
  draft.ticket = ticket;
  if (raftTicket !== undefined) {
    draft.writes = [...draft.writes, { ticket, raftTicket, restored }];
  }
  tellStorage(turn, { type: "log", ticket, records: [record] });
}

/** Gives `input` to storage and carries out what comes of it. */
export function tellStorage(turn: Turn, input: StorageInput): void {
  if (turn.draft.stopped) return;
  const { state, effects } = stepStorage(turn.draft.storage, input);
  turn.draft.storage = state;
  for (const effect of effects) carry(turn, effect);
}

function carry(turn: Turn, effect: StorageEffect): void {
  const { draft } = turn;
  switch (effect.type) {
    case "write":
    case "log":
      turn.effects.push(effect);
      break;
    case "opened":
      draft.opened = true;
      break;
    case "durable":
      onDurable(turn, effect.ticket);
      break;
    case "flushed":
      onFlushed(turn, effect.applyStates[0]!);
      break;
    case "files_written":
    case "files_failed": {
      const failure = effect.type === "files_failed" ? effect.reason : undefined;
      turn.snapshotEvents.push({ type: "written", ticket: effect.ticket, failure });
      break;
    }
    case "stalled":
      draft.complainedAt = warnOfFailedWrite(turn, draft.complainedAt, effect);
      break;
    case "failed": {
      draft.stopped = true;
      abdicate(turn);
      const reason = isDenial(effect.reason)
        ? describeStop(effect.reason, effect.file)
        : `the disk failed: ${effect.reason} at ${effect.file}`;
      turn.effects.push({ type: "stop", reason });
      break;
    }
    default:
      fail(`a catalog is a applyState and needs no tables: ${effect.type}`);
  }
}

/** Time has passed: what the disk has refused may be possible now. */
export function retryStalled(turn: Turn): void {
  if (awaitsRetry(turn.draft.storage)) tellStorage(turn, { type: "retry" });
}

function onDurable(turn: Turn, ticket: Ticket): void {
  const { draft } = turn;
  if (draft.joining !== undefined) draft.joining = { ...draft.joining, durable: ticket };
  const done = draft.writes.filter((write) => write.ticket <= ticket);
  draft.writes = draft.writes.slice(done.length);
  for (const { raftTicket, restored } of done) {
    if (restored !== undefined) {
      assert(restored.at.index > draft.applied.index, "a snapshot brings something new");
      draft.catalog = restored.catalog;
      draft.applied = restored.at;
      draft.kept = undefined;
      turn.raftInputs.push({ type: "applied", index: restored.at.index });
    }
    turn.raftInputs.push({ type: "persisted", ticket: raftTicket });
  }
}

/** Forgets the log up to the checkpoint before this one. */
function onFlushed(turn: Turn, applyState: ApplyState): void {
  const { draft } = turn;
  draft.checkpointing = false;
  turn.snapshotEvents.push({ type: "checkpointed", index: applyState.applied });
  const { kept } = draft;
  draft.kept = { index: applyState.applied, term: applyState.appliedTerm };
  const restoring = draft.writes.some(({ restored }) => restored !== undefined);
  if (kept === undefined || restoring) return;
  const { index, term } = kept;
  // A follower continues with the entries after the snapshot that it is receiving.
  if (draft.snapshots.outgoing.some(({ metadata }) => metadata.index < index)) return;
  log(turn, { type: "compact", region: GROUP, index, term }, undefined, undefined);
  turn.raftInputs.push({ type: "compact", index });
}
