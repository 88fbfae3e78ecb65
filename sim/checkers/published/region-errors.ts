/**
 * A store gives a region error only in a state that the error describes. Clients retry, so no
 * history would show a needless one.
 */
import type { Error as RegionError } from "../../../engine/protocol/gen/errorpb.ts";
import type { Context } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall, TikvReply } from "../../../engine/protocol/services.ts";
import { epochOf, isInitialized } from "../../../engine/region/descriptor.ts";
import { isDetached } from "../../../engine/region/detached.ts";
import { isMergeSource } from "../../../engine/region/merge-state.ts";
import type { Replica } from "../../../engine/region/replica.ts";
import { isSynced } from "../../../engine/store/timestamps/max-ts.ts";
import type { OpenRequest } from "../published-state.ts";
import { replicaIn, type StoreStep, verify, unjudged, CHANGED } from "../published-step.ts";

/** Methods that are also rejected by the target of a merge, and after a change of members. */
const EPOCH_CHANGES: ReadonlySet<TikvCall["method"]> = new Set([
  "SplitRegion",
  "KvPrepareFlashbackToVersion",
  "KvFlashbackToVersion",
]);

export function checkRegionError(
  step: StoreStep,
  { call, arrivedMs }: OpenRequest,
  { response }: TikvReply,
): void {
  const error = (response as { readonly regionError?: RegionError }).regionError;
  const context = (call.request as { readonly context?: Context }).context;
  if (error === undefined || context === undefined || EPOCH_CHANGES.has(call.method)) return;
  const replica = steadyReplica(step, context.regionId);
  if (replica === undefined) return void unjudged(step, "region errors", CHANGED);
  const isEarly =
    error.readIndexNotReady?.reason.includes("timed out") === true &&
    step.nowMs - arrivedMs < step.after.config.region.readTimeoutMs;
  const problem =
    isEarly || isNeedless(step, replica, context, error)
      ? `rejects ${call.method} without cause: ${error.message}`
      : undefined;
  verify(step, "region errors", problem, context.regionId);
}

/** The replica, if its region, role and merge phase were the same throughout the step. */
function steadyReplica({ before, after }: StoreStep, region: number): Replica | undefined {
  const [old, replica] = [replicaIn(before, region), replicaIn(after, region)];
  const isSteady =
    old !== undefined &&
    old.region === replica?.region &&
    old.merge?.phase === replica.merge?.phase &&
    old.raft.term === replica.raft.term &&
    old.raft.role === replica.raft.role &&
    old.damaged === replica.damaged;
  return isSteady ? replica : undefined;
}

function isNeedless(
  { before, after, machine }: StoreStep,
  replica: Replica,
  context: Context,
  error: RegionError,
): boolean {
  const { region, raft } = replica;
  if (error.epochNotMatch !== undefined) {
    return context.regionEpoch?.version === epochOf(region).version && !isMergeSource(replica);
  }
  if (error.regionNotFound !== undefined) {
    // Each of these follows from a fault or an order (`out-of-service.ts`). A read also gets this
    // error for a harmed block of a neighbouring region, which quarantines only that neighbour.
    return replica.damaged === undefined && !isDetached(replica) && machine.disk.harmed.size === 0;
  }
  if (error.notLeader !== undefined) {
    if (after.disk.failure !== undefined) return error.notLeader.leader !== undefined;
    const isTransferring =
      (raft.transfer ?? replicaIn(before, region.id)?.raft.transfer) !== undefined;
    return raft.role === "leader" && !(isTransferring && error.notLeader.leader === undefined);
  }
  if (error.proposalInMergingMode !== undefined) return !isMergeSource(replica);
  if (error.regionNotInitialized !== undefined) return isInitialized(region);
  if (error.mismatchPeerId !== undefined) return context.peer?.id === replica.peer.id;
  if (error.flashbackInProgress !== undefined) return !region.isInFlashback;
  if (error.maxTimestampNotSynced !== undefined) return isSynced(before, replica);
  return error.dataIsNotReady !== undefined && !context.staleRead;
}
