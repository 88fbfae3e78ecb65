/**
 * Applies committed entries to the data and to the replica itself, in order, on every replica
 * alike.
 */
import { afterOperation } from "../mvcc/read/empty-ranges.ts";
import type { Region } from "../protocol/gen/metapb.ts";
import type { KvOperation } from "../storage/types.ts";
import { assert, fail as failProgram } from "../base/assert.ts";
import type { Decoded } from "../base/wire.ts";
import type { Entry } from "../raft/types.ts";
import { DONE, evaluate, type RawCommand, type RawResult, type RawTarget } from "../raw/command.ts";
import type { ReadResult, ReadView } from "../storage/table/cache.ts";
import type { Entry as TableEntry } from "../storage/table/types.ts";
import { applyBackupMark, dropOutdatedMarks, takesMark } from "./backup-marks.ts";
import { readEntry, type RawEntry, type WriteEntry, type RegionEntry } from "./command.ts";
import { epochOf } from "./descriptor.ts";
import { applyFlashback } from "./flashback.ts";
import { applyIngest } from "./ingest.ts";
import { applyMembers, readMembers } from "./members.ts";
import { type Outcome, settle } from "./propose.ts";
import { quarantine, quarantineForEntry } from "./quarantine.ts";
import { type Replica, withApplied, withReplica, regionId } from "./replica.ts";
import { applySplit, isValidSplit } from "./split.ts";
import { findOlderLocks, uniteLockTombstones } from "./lock-tombstones.ts";
import { tryRead } from "./try-read.ts";
import type { DeferredSwap, Turn } from "./turn.ts";
import { applyMerge, mustAwaitSource } from "./merge-apply.ts";
import { isMergeSource } from "./merge-state.ts";
import { applyGapTimestamp, recordGaps } from "./feed-gaps.ts";
import { fateOf, forget, withAttempt } from "./applied-writes.ts";
import { hasDeferred, overwriteSwaps } from "./deferred-swaps.ts";
import { isDetached } from "./detached.ts";

/**
 * Applies `entries`, which follow `replica.applied`, or those of them before one that is malformed,
 * reads damaged data or waits for the disk or the source of a merge. Returns undefined where one of
 * them destroyed the replica.
 */
export function applyEntries(
  turn: Turn,
  replica: Replica,
  entries: readonly Entry[],
): Replica | undefined {
  let current = replica;
  for (const entry of entries) {
    if (entry.index !== current.applied + 1) failProgram("entries are applied in order");
    const next = applyEntry(turn, current, entry);
    if (next === undefined) return undefined;
    if (next === current) return current;
    assert(
      next.applied === entry.index || next.damaged !== undefined,
      "an entry is applied, or its replica is quarantined",
    );
    if (next.region !== current.region) assertSuccessor(current.region, next.region);
    if (next.damaged !== undefined && current.damaged === undefined) return next;
    current = next;
  }
  return current;
}

function assertSuccessor(before: Region, after: Region): void {
  assert(after.id === before.id, "an entry keeps its region's id");
  assert(epochOf(after).version >= epochOf(before).version, "no entry lowers its region's version");
  assert(
    epochOf(after).version > epochOf(before).version ||
      (after.startKey === before.startKey && after.endKey === before.endKey),
    "an entry that changes its region's range raises the version",
  );
}

function applyEntry(turn: Turn, replica: Replica, entry: Entry): Replica | undefined {
  const { index, term } = entry;
  let next = withApplied(replica, index, term, replica.pending);
  let outcome: Outcome | undefined;
  let operations: WriteEntry["operations"] | undefined;
  if (entry.type === "configuration") {
    const members = readMembers(turn, entry);
    if (!members.ok) return quarantineForEntry(turn, replica, members.reason);
    return applyMembers(turn, next, entry, members.value);
  }
  if (entry.data.length > 0) {
    const read = commandOf(turn, replica, entry);
    if (!read.ok) return quarantineForEntry(turn, replica, read.reason);
    const command = read.value;
    if (command.type === "merge") {
      if (mustAwaitSource(turn, replica, command)) return replica;
      next = applyMerge(turn, next, command);
      outcome = { type: "write" };
    } else if (next.merge !== undefined && isVoidInMerge(next, command)) {
      outcome = { type: "void", currentRegions: [next.region] };
    } else if (command.type === "raw") {
      const below = readSwapped(turn, next, command);
      if (below.type === "pending") return replica;
      if (below.type === "corrupt") return quarantine(turn, replica, below.damage.at(-1)!);
      ({ replica: next, outcome } = applyRaw(turn, next, command, below.value));
    } else if (command.type === "write") {
      outcome = applyWrite(turn, next, command);
      if (outcome.type === "write") ({ operations } = command);
      if (operations !== undefined && command.hasGaps === true)
        next = recordGaps(turn, next, operations);
      if (operations !== undefined) next = dropOutdatedMarks(next, operations);
    } else if (command.type === "backup_mark") {
      const isCurrent = command.version === epochOf(next.region).version;
      const isMarked = isCurrent && takesMark(next.region, command);
      outcome = isCurrent
        ? { type: "marked", isMarked }
        : { type: "void", currentRegions: [next.region] };
      if (isMarked) next = applyBackupMark(next, command);
    } else if (command.type === "gap_timestamp") {
      next = applyGapTimestamp(next, command);
      outcome = { type: "write" };
    } else if (command.type === "forget_writes") {
      const record = next.appliedWrites;
      next = withReplica(next, { appliedWrites: record && forget(record, command.untilUs) });
      outcome = { type: "write" };
    } else if (command.type === "ingest") {
      const isVoid = command.version !== epochOf(next.region).version;
      outcome = isVoid ? { type: "void", currentRegions: [next.region] } : { type: "write" };
      if (!isVoid) next = applyIngest(turn, replica, next, command);
    } else if (command.type === "flashback") {
      const result = applyFlashback(turn, next, command);
      next = result.replica;
      outcome = result.outcome;
    } else {
      if (!isValidSplit(next.region, command))
        return quarantineForEntry(turn, replica, "split: does not fit the region");
      const result = applySplit(turn, next, command);
      next = result.replica;
      outcome = result.outcome;
    }
  }
  const results = turn.applyResults.length;
  const pending = settle(turn, next.pending, entry, outcome);
  if (operations !== undefined) {
    let hasRequests = false;
    for (let at = results; at < turn.applyResults.length; at++)
      hasRequests ||= turn.applyResults[at]!.error === undefined;
    turn.events.push({ type: "written", region: regionId(next), index, operations, hasRequests });
  }
  return pending === next.pending ? next : withApplied(next, index, term, pending);
}

/** Index and term identify an entry, so the oldest proposal may hold it decoded. */
function commandOf(turn: Turn, { pending }: Replica, entry: Entry): Decoded<RegionEntry> {
  const own = pending.at(0);
  const value = own?.index === entry.index && own.term === entry.term ? own.source : undefined;
  return value === undefined ? readEntry(entry.data, turn.wire) : { ok: true, value };
}

/** A merge fixes the data of its source, and the versions of both regions. */
const isVoidInMerge = (replica: Replica, { type }: RegionEntry): boolean =>
  isMergeSource(replica) || type === "split" || type === "flashback";

function applyWrite(turn: Turn, { region }: Replica, entry: WriteEntry): Outcome {
  if (entry.version !== epochOf(region).version) return { type: "void", currentRegions: [region] };
  const { operations } = entry;
  const older = findOlderLocks(turn, operations);
  for (let i = 0; i < operations.length; i++) perform(turn, operations[i]!, older?.[i]);
  if (older !== undefined) uniteLockTombstones(turn, region, operations, older);
  return { type: "write" };
}

function perform(turn: Turn, operation: KvOperation, mayBeOlder?: boolean): void {
  turn.data.perform(operation, mayBeOlder);
  overwriteSwaps(turn, operation);
  turn.emptyRanges = afterOperation(turn.emptyRanges, operation);
}

function applyRaw(
  turn: Turn,
  replica: Replica,
  entry: RawEntry,
  below: Below,
): { readonly replica: Replica; readonly outcome: Outcome } {
  if (entry.version !== epochOf(replica.region).version) {
    return { replica, outcome: { type: "void", currentRegions: [replica.region] } };
  }
  assert(!isMergeSource(replica), "the source of a merge applies no raw write");
  const { data } = turn;
  const results: RawResult[] = [];
  const target: RawTarget = {
    get: (cf, key) => data.getAbove(below[results.length], cf, key),
    perform: (operation) => perform(turn, operation),
  };
  const { commands, nowSeconds, recorded = [] } = entry;
  const evaluateUntil = (end: number): void => {
    while (results.length < end) {
      const command = commands[results.length]!;
      assert(
        !isSwap(command) || below.length === commands.length,
        "the tables are read before a swap is evaluated",
      );
      const isDeferred = isSwap(command) && mustDefer(turn, command, below[results.length]);
      if (isDeferred) turn.deferredSwaps = [...turn.deferredSwaps, { swap: command, nowSeconds }];
      results.push(
        isDeferred ? DONE : evaluate(command, target, turn.regionConfig.raw, nowSeconds),
      );
    }
  };
  let { appliedWrites } = replica;
  const forgotten: number[] = [];
  for (const { first, count, attempt, lost } of recorded) {
    const fate = fateOf(appliedWrites, lost);
    if (fate === "not_applied") {
      appliedWrites = withAttempt(appliedWrites, attempt, nowSeconds);
      continue;
    }
    evaluateUntil(first);
    for (let skipped = 0; skipped < count; skipped++) results.push(DONE);
    if (fate === "forgotten") forgotten.push(first);
  }
  evaluateUntil(commands.length);
  return {
    replica: recorded.length === 0 ? replica : withReplica(replica, { appliedWrites }),
    outcome: { type: "raw", results, forgotten },
  };
}

/** For each command, what the tables hold at the key that it compares. */
type Below = readonly (TableEntry | undefined)[];

const NOTHING_READ: ReadResult<Below> = { type: "value", value: [] };

const isSwap = (
  command: RawCommand,
): command is Extract<RawCommand, { type: "compare_and_swap" }> =>
  command.type === "compare_and_swap";

/** Stands for a value that could not be read. */
const UNREADABLE = new Uint8Array(0);

const mustDefer = (turn: Turn, swap: DeferredSwap["swap"], below: Below[number]): boolean =>
  hasDeferred(turn.deferredSwaps, swap) ||
  (below === UNREADABLE && turn.data.getAbove(below, swap.cf, swap.key) === UNREADABLE);

function readSwapped(turn: Turn, replica: Replica, entry: RawEntry): ReadResult<Below> {
  const { commands, version } = entry;
  if (!commands.some(isSwap) || version !== epochOf(replica.region).version) return NOTHING_READ;
  const { data } = turn;
  const find = (view: ReadView, one: RawCommand): TableEntry | undefined =>
    isSwap(one) ? data.findBelow(view, one.cf, one.key) : undefined;
  if (!turn.defersSwaps && !isDetached(replica))
    return tryRead(turn, "apply", regionId(replica), (view) => commands.map((c) => find(view, c)));
  // A replica that defers swaps, or is detached, continues past corruption. So each key is read on
  // its own, and an unreadable one does not spoil the values of the others.
  const reads = commands.map((one) => tryRead(turn, "blocking", 0, (view) => find(view, one)));
  const value = reads.map((read) => (read.type === "value" ? read.value : UNREADABLE));
  return { type: "value", value };
}
