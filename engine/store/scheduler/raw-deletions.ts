/**
 * Deletes the raw keys of a range that also holds transactional entries
 * (docs/design/transactions.md#raw-keys-beside-transactional-ones).
 *
 * A range tombstone would remove both kinds. So the leader scans the range in slices, and proposes
 * a delete for each raw key. The last slice is the caller's own write, whose outcome answers it.
 *
 * The invariants:
 *
 * 1. A slice is read only after the log is applied as far as it went when the call came, or when
 *    the previous slice was proposed. So the scan finds every key that was acknowledged before.
 * 2. All slices are proposed in one term and for one version of the region. So if the last takes
 *    effect, all earlier ones have.
 * 3. Each slice passes the checks of an ordinary write in the step that proposes it.
 */
import { assert } from "../../base/assert.ts";
import { type Key, keyAfter } from "../../base/bytes.ts";
import { isLeader, term } from "../../raft/query.ts";
import type { RawCommand } from "../../raw/command.ts";
import { isTransactional } from "../../raw/ownership.ts";
import { fateOf } from "../../region/applied-writes.ts";
import { epochOf } from "../../region/descriptor.ts";
import { propose } from "../../region/drive.ts";
import { epochNotMatch, type RegionError, staleCommand } from "../../region/errors.ts";
import { encodeWrites, fail, sizeOf } from "../../region/propose.ts";
import type { Replica } from "../../region/replica.ts";
import { isWaiting, releaseWaiter, tryRead } from "../../region/try-read.ts";
import { stackView } from "../../storage/lsm/reading/view.ts";
import { ReadBudget } from "../../storage/read-budget.ts";
import type { ReadView } from "../../storage/table/cache.ts";
import { withRawTables } from "../reads/raw-key-search.ts";
import { rawSeconds } from "../timestamps/raw-clock.ts";
import { passesFence, proposeRawWrites, sparesTransactions } from "./proposals.ts";
import type { RawDeletion } from "./state.ts";
import type { SchedulerTurn } from "./turn.ts";

/**
 * After this many slices the scan skips the tables that seem to hold only transactional entries.
 * Reading all long values of a large region would outlast a client's timeout.
 */
const THOROUGH_SLICES = 16;

interface Slice {
  readonly deletes: readonly RawCommand[];
  /** Where the scan continues; undefined at the end of the range. */
  readonly next: Key | undefined;
}

/** Runs at most one slice of each deletion. */
export function continueRawDeletions(turn: SchedulerTurn): void {
  const { rawDeletions } = turn.scheduler;
  if (rawDeletions.length === 0) return;
  turn.scheduler.rawDeletions = rawDeletions.flatMap((deletion) => {
    const rest = advance(turn, deletion);
    if (rest === undefined) releaseWaiter(turn, "other_kind", deletion.write.caller.ticket);
    return rest ?? [];
  });
}

/** Returns what is left of the deletion; undefined once its caller or its last entry has it. */
function advance(turn: SchedulerTurn, deletion: RawDeletion): RawDeletion | undefined {
  const { write, region, rest } = deletion;
  const { ticket } = write.caller;
  const end = (error: RegionError): undefined => {
    fail(turn, write.caller, error);
    return undefined;
  };
  const replica = turn.replicas.get(region);
  if (replica === undefined || replica.damaged !== undefined) return end(staleCommand());
  if (!isLeader(replica.raft) || term(replica.raft) !== deletion.term) return end(staleCommand());
  if (epochOf(replica.region).version !== write.version)
    return end(epochNotMatch([replica.region]));
  // A deletion that went on without its caller could remove what the caller writes next.
  if (turn.work.cancelled?.has(ticket) === true) return end(staleCommand());
  if (replica.applied < deletion.after || isWaiting(turn, "other_kind", ticket)) return deletion;
  // The entry of a repeated write has no effect, and only gives the answer.
  if (fateOf(replica.appliedWrites, write.fence?.lost ?? []) !== "not_applied")
    return finish(turn, deletion, []);

  const scan = (tables: ReadView): Slice => sliceOf(turn, deletion, tables);
  const read = tryRead(turn, "other_kind", ticket, scan, { continues: true });
  if (read.type !== "value") return deletion;
  const { deletes, next } = read.value;
  if (next === undefined) return finish(turn, deletion, deletes);
  assert(next > rest.start, "each slice of a raw deletion makes progress");
  const after =
    deletes.length > 0 ? proposeSlice(turn, replica, deletion, deletes) : deletion.after;
  if (after === undefined) return undefined;
  turn.effects.push({ type: "yield" });
  return { ...deletion, rest: { ...rest, start: next }, after, slices: deletion.slices + 1 };
}

function sliceOf(turn: SchedulerTurn, { rest, slices }: RawDeletion, tables: ReadView): Slice {
  const { cf, start, end } = rest;
  const whole = turn.data.current();
  const stack = slices < THOROUGH_SLICES ? whole : withRawTables(whole, cf, rest);
  const records = stackView(whole, tables);
  const budget = new ReadBudget(turn.work.config.sliceWork, cf);
  const cursor = stackView(stack, tables, budget).cursor(cf, { lower: start, upper: end });
  const deletes: RawCommand[] = [];
  let bytes = 0;
  for (cursor.seek(start); cursor.valid; cursor.next()) {
    const { key, value } = cursor;
    // A table that is skipped may have the newer entry of a key.
    const current = stack === whole ? value : records.get(cf, key);
    if (current === undefined || isTransactional(records, cf, key, current)) continue;
    const command = { type: "delete", cf, key } as const;
    bytes += sizeOf([command]);
    if (deletes.length > 0 && bytes > turn.regionConfig.batchBytes) return { deletes, next: key };
    deletes.push(command);
  }
  return { deletes, next: budget.stoppedAt };
}

/** Returns the index of the entry; undefined if the caller has got an error instead. */
function proposeSlice(
  turn: SchedulerTurn,
  replica: Replica,
  { write, region }: RawDeletion,
  commands: readonly RawCommand[],
): RawDeletion["after"] | undefined {
  const slice = { ...write, commands };
  if (!passesFence(turn, replica, slice) || !sparesTransactions(turn, replica, slice))
    return undefined;
  const data = encodeWrites(turn, replica, commands, rawSeconds(turn));
  propose(turn, replica, [{ data, callers: [] }]);
  const last = turn.replicas.get(region)?.raft.log.last;
  if (last !== undefined && last > replica.raft.log.last) return last;
  // Raft has dropped the proposal.
  fail(turn, write.caller, staleCommand());
  return undefined;
}

/** A region records only writes that have a command, so an empty range stands in for none. */
function finish(
  turn: SchedulerTurn,
  { write, region, rest }: RawDeletion,
  deletes: readonly RawCommand[],
): undefined {
  const point = keyAfter(rest.start);
  const commands = deletes.length > 0 ? deletes : [{ ...rest, start: point, end: point }];
  const caller = { ...write.caller, commands: commands.length };
  proposeRawWrites(turn, region, [{ ...write, caller, commands }]);
  return undefined;
}
