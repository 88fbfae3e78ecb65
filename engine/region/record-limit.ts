/**
 * Bounds the records of raw writes (`applied-writes.ts`) of a whole store. The replicas of a region
 * must forget alike, so its leader decides, and proposes an entry.
 */
import { isLeader } from "../raft/query.ts";
import { countedSlots, FEW_SLOTS, PERIOD_SECONDS, timeThatLeaves } from "./applied-writes.ts";
import { encodeEntry } from "./command.ts";
import { propose } from "./drive.ts";
import { regionId, type Replica } from "./replica.ts";
import type { Turn } from "./turn.ts";

const MAX_STORE_SLOTS = 262_144;
/** Each may wake its region. */
const MAX_PROPOSALS_PER_CHECK = 64;

/**
 * While the store is over its limit, shortens a record that has more than an equal share of it.
 * Called after each write, so no rate of writes outruns it. True if it has proposed an entry.
 */
export function limitRecord(turn: Turn, replica: Replica): boolean {
  const { recordedSlots, largeRecords } = turn.replicas;
  const limit = turn.regionConfig.maxStoreSlots ?? MAX_STORE_SLOTS;
  if (recordedSlots <= limit) return false;
  const share = Math.max(FEW_SLOTS, limit / largeRecords);
  // The room makes such entries rare.
  const kept = Math.floor((3 / 4) * share);
  return countedSlots(replica.appliedWrites) > share && proposeForgetting(turn, replica, kept);
}

/** The periodic check. A region that has had no write for a whole period forgets all its slots. */
export function limitRecords(turn: Turn, nowSeconds: number): void {
  if (turn.replicas.largeRecords === 0) return;
  const period = Math.floor(nowSeconds / PERIOD_SECONDS);
  const large = turn.replicas.all().filter(({ appliedWrites }) => countedSlots(appliedWrites) > 0);
  let proposals = 0;
  for (const region of large.map(regionId)) {
    const replica = turn.replicas.get(region);
    if (replica?.appliedWrites === undefined) continue;
    const isIdle = period > replica.appliedWrites.period + 1;
    if (isIdle ? proposeForgetting(turn, replica, 0) : limitRecord(turn, replica)) proposals += 1;
    if (proposals === MAX_PROPOSALS_PER_CHECK) return;
  }
}

function proposeForgetting(turn: Turn, replica: Replica, kept: number): boolean {
  const { raft, damaged, merge, pending, appliedWrites } = replica;
  if (!isLeader(raft) || (damaged ?? merge) !== undefined) return false;
  if (appliedWrites === undefined) return false;
  // Any proposal without a client may be such an entry.
  if (pending.some(({ callers }) => callers.length === 0)) return false;
  const untilUs = timeThatLeaves(appliedWrites, kept);
  const data = encodeEntry({ type: "forget_writes", untilUs }, turn.wire);
  propose(turn, replica, [{ data, callers: [] }]);
  return true;
}
