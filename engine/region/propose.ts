/** Proposes writes to the log, and answers their calls. */
import { assert, unreachable } from "../base/assert.ts";
import { plusIndex, type LogIndex, type Term, type Ticket } from "../base/ids.ts";
import { NONE } from "../base/lists.ts";
import type { WriteFence } from "../protocol/gen/errorpb.ts";
import { ScanResponse, SplitRegionResponse } from "../protocol/gen/kvrpcpb.ts";
import type { Region } from "../protocol/gen/metapb.ts";
import type { TikvReply } from "../protocol/services.ts";
import type { Entry, RaftEffect } from "../raft/types.ts";
import { isMvccWrite } from "../mvcc/calls.ts";
import type { RawCommand, RawResult } from "../raw/command.ts";
import { writeReply } from "../raw/request.ts";
import type { KvOperation } from "../storage/types.ts";
import { epochOf } from "./descriptor.ts";
import { encodeEntry, type RawEntry, type RecordedWrite, type WriteEntry } from "./command.ts";
import {
  epochNotMatch,
  forgottenWrite,
  notLeader,
  raftEntryTooLarge,
  type RegionError,
  regionErrorReply,
  serverIsBusy,
  staleCommand,
} from "./errors.ts";
import type { Pending, PendingCaller, Replica } from "./replica.ts";
import { withApplied } from "./replica.ts";
import { reply, type Turn } from "./turn.ts";

/** The data of a future log entry, and the calls that wait for it. */
export interface Proposal {
  readonly data: Uint8Array;
  readonly callers: readonly PendingCaller[];
  readonly source?: RawEntry | WriteEntry;
}

/** A write call that has passed all checks, against the region as of `version`. */
export interface RawProposal {
  readonly caller: PendingCaller;
  readonly version: number;
  readonly commands: readonly RawCommand[];
  /** Undefined for the writes of TiKV's clients. */
  readonly fence?: WriteFence | undefined;
}

/**
 * Packs writes into as few entries as `batchBytes` allows, without dividing a write. A write that
 * is too large for any entry is refused at once.
 */
export function pack(
  turn: Turn,
  replica: Replica,
  writes: readonly RawProposal[],
  nowSeconds: number,
): readonly Proposal[] {
  const proposals: Proposal[] = [];
  let callers: PendingCaller[] = [];
  let commands: RawCommand[] = [];
  let recorded: RecordedWrite[] = [];
  let bytes = 0;
  const close = (): void => {
    if (callers.length === 0) return;
    const source = rawEntry(replica, commands, recorded, nowSeconds);
    proposals.push({ data: encodeEntry(source, turn.wire), callers, source });
    callers = [];
    commands = [];
    recorded = [];
    bytes = 0;
  };
  for (const write of writes) {
    if (write.version !== epochOf(replica.region).version) {
      // A split was applied since it was checked: its keys may be another region's by now.
      fail(turn, write.caller, epochNotMatch([replica.region]));
      continue;
    }
    const size = sizeOf(write.commands);
    if (size > turn.regionConfig.maxEntryBytes) {
      fail(
        turn,
        write.caller,
        raftEntryTooLarge(replica.region.id, size, turn.regionConfig.maxEntryBytes),
      );
      continue;
    }
    if (bytes + size > turn.regionConfig.batchBytes) close();
    callers.push(write.caller);
    const call = recordOf(write, commands.length);
    if (call !== undefined) {
      recorded.push(call);
      bytes += ATTEMPT_BYTES * (1 + call.lost.length);
    }
    for (const command of write.commands) commands.push(command);
    bytes += size;
  }
  close();
  return proposals;
}

/** An estimate of a slot, a time and their counts. */
const ATTEMPT_BYTES = 20;

/** A compare-and-swap is never repeated, because the record would not have its result. */
function recordOf(
  { caller, fence, commands }: RawProposal,
  first: number,
): RecordedWrite | undefined {
  if (fence?.attempt === undefined || fence.attempt.timeUs === 0) return undefined;
  if (commands.length === 0 || caller.method === "RawCompareAndSwap") return undefined;
  return { first, count: commands.length, attempt: fence.attempt, lost: fence.lost };
}

/** The data of a log entry with these commands. */
export function encodeWrites(
  turn: Turn,
  replica: Replica,
  commands: readonly RawCommand[],
  nowSeconds: number,
): Uint8Array {
  return encodeEntry(rawEntry(replica, commands, NONE, nowSeconds), turn.wire);
}

function rawEntry(
  replica: Replica,
  commands: readonly RawCommand[],
  recorded: readonly RecordedWrite[],
  nowSeconds: number,
): RawEntry {
  const { version } = epochOf(replica.region);
  return recorded.length === 0
    ? { type: "raw", version, nowSeconds, commands }
    : { type: "raw", version, nowSeconds, commands, recorded };
}

/** Estimates the bytes of a log entry: its keys and values, and an overhead for each command. */
export function sizeOf(commands: readonly (RawCommand | KvOperation)[]): number {
  let size = 0;
  for (const command of commands) {
    size += 16;
    switch (command.type) {
      case "put":
        size += command.key.length + command.value.length;
        break;
      case "delete":
        size += command.key.length;
        break;
      case "delete_range":
        size += command.start.length + command.end.length;
        break;
      case "compare_and_swap":
        size += command.key.length + (command.expected?.length ?? 0);
        size += command.replacement?.length ?? 0;
        break;
    }
  }
  return size;
}

/** Raft has assigned indexes to the proposals. */
export function noteProposed(
  replica: Replica,
  proposals: readonly Proposal[],
  first: LogIndex,
  term: Term,
): Replica {
  if (proposals.length === 0) return replica;
  assert(first > replica.applied, "a proposal follows every applied entry");
  assert(term === replica.raft.term, "a leader proposes in its own term");
  const added = proposals.map(({ callers, source }, i): Pending => ({
    index: plusIndex(first, i),
    term,
    callers,
    source,
  }));
  const pending = replica.pending.length === 0 ? added : [...replica.pending, ...added];
  return withApplied(replica, replica.applied, replica.appliedTerm, pending);
}

type DropReason = Extract<RaftEffect, { type: "proposal_dropped" }>["reason"];

/** Raft has dropped the proposals, so they are in no log. */
export function dropProposal(
  turn: Turn,
  replica: Replica,
  proposals: readonly Proposal[],
  reason: DropReason,
): void {
  const error = dropError(replica, reason);
  for (const { callers } of proposals) {
    for (const caller of callers) fail(turn, caller, error);
  }
}

function dropError(replica: Replica, reason: DropReason): RegionError {
  switch (reason) {
    // As in TiKV. Rust's client retries `NotLeader`, but gives `ServerIsBusy` to its caller.
    case "not_leader":
    case "transferring":
      return notLeader(replica.region.id, undefined);
    case "change_in_progress":
    case "invalid_change":
    case "quorum_behind":
    case "quorum_silent":
    case "voters_lacking":
      return serverIsBusy(`membership change refused: ${reason}`, 100);
    case "too_many_pending":
      return serverIsBusy("too many uncommitted Raft entries", 100);
    default:
      return unreachable(reason);
  }
}

/** The result of applying an entry. */
export type Outcome =
  | {
      readonly type: "raw";
      readonly results: readonly RawResult[];
      /** The first commands of the calls whose lost attempts are forgotten. */
      readonly forgotten?: readonly number[];
    }
  | { readonly type: "write" }
  | { readonly type: "marked"; readonly isMarked: boolean }
  | { readonly type: "split"; readonly regions: readonly Region[] }
  | { readonly type: "void"; readonly currentRegions: readonly Region[] };

/**
 * Whether a proposal may still commit, now that the entry `applied` is. Terms never fall along a
 * log: where the proposal's term is lower, every log that holds it has another entry at `applied`.
 */
export const mayFollow = (
  proposal: Pick<Pending, "index" | "term">,
  applied: Pick<Entry, "index" | "term">,
): boolean => proposal.index > applied.index && proposal.term >= applied.term;

/**
 * Answers the calls of the entry that has just been applied, and those whose entry can no longer
 * commit because it was overwritten, here or by the next leader.
 */
export function settle(
  turn: Turn,
  pending: readonly Pending[],
  entry: Entry,
  outcome: Outcome | undefined,
): readonly Pending[] {
  if (pending.length === 0) return pending;
  const left: Pending[] = [];
  for (const waiting of pending) {
    if (mayFollow(waiting, entry)) {
      left.push(waiting);
    } else if (waiting.index === entry.index && waiting.term === entry.term) {
      assert(outcome !== undefined, "an entry that someone proposed has an outcome");
      answer(turn, waiting, outcome);
    } else {
      for (const caller of waiting.callers) fail(turn, caller, staleCommand());
    }
  }
  return left.length === 0 ? NONE : left.length === pending.length ? pending : left;
}

function answer(turn: Turn, waiting: Pending, outcome: Outcome): void {
  let next = 0;
  for (const caller of waiting.callers) {
    if (outcome.type === "write")
      turn.applyResults.push({ ticket: caller.ticket, error: undefined });
    else if (outcome.type === "void") fail(turn, caller, epochNotMatch(outcome.currentRegions));
    else reply(turn, caller.ticket, answerCaller(caller, outcome, caller.first ?? next));
    next += caller.commands;
  }
}

function answerCaller(
  caller: PendingCaller,
  outcome: Exclude<Outcome, { type: "void" | "write" }>,
  first: number,
): TikvReply {
  if (caller.method === "KvScan") {
    assert(outcome.type === "marked", "a scan proposes only the mark of a backup");
    return { method: "KvScan", response: ScanResponse.make({ isMarked: outcome.isMarked }) };
  }
  if (caller.method === "SplitRegion") {
    assert(outcome.type === "split", "a split's outcome is regions");
    return { method: "SplitRegion", response: splitResponse(outcome.regions) };
  }
  assert(outcome.type === "raw", "a raw write's outcome is results");
  assert(!isMvccWrite(caller.method), "a transactional write is settled by its owner");
  if (caller.commands > 0 && outcome.forgotten?.includes(first) === true)
    return regionErrorReply(caller.method, forgottenWrite());
  return writeReply(caller.method, "", outcome.results.slice(first, first + caller.commands));
}

function splitResponse(regions: readonly Region[]): SplitRegionResponse {
  const [left, right] = regions.length === 2 ? regions : [];
  return SplitRegionResponse.make({ regions, left, right });
}

/** Answers one waiting call with a region error. */
export function fail(
  turn: Turn,
  caller: { readonly ticket: Ticket; readonly method: TikvReply["method"] },
  error: RegionError,
): void {
  const { ticket, method } = caller;
  if (isMvccWrite(method)) turn.applyResults.push({ ticket, error });
  else reply(turn, ticket, regionErrorReply(method, error));
}
