/** Coverage points of store responses. */
import type { Error as RegionError } from "../../../engine/protocol/gen/errorpb.ts";
import type { PlacementCall } from "../../../engine/placement/types.ts";
import {
  Action,
  type CheckTxnStatusResponse,
  type KeyError,
  type PrewriteRequest,
  type PrewriteResponse,
  WriteConflict_Reason,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall, TikvReply } from "../../../engine/protocol/services.ts";
import type { World } from "../../kernel/world.ts";
import { type CoveragePoint, reached } from "../../cluster/coverage-points.ts";
import { isOldBuild, isUpgrading } from "../feature-level.ts";

interface Failures {
  readonly regionError?: RegionError | undefined;
  readonly error?: KeyError | string | undefined;
  readonly errors?: readonly KeyError[];
}

/** Inspects a response, and its request if the caller still waits. */
export function coverReply(
  world: World,
  call: TikvCall | PlacementCall | undefined,
  reply: TikvReply,
): void {
  const { regionError, error, errors } = reply.response as Failures;
  if (regionError !== undefined) return coverRegionError(world, regionError);
  if (typeof error === "object") coverKeyError(world, error, reply.method);
  if (Array.isArray(errors)) {
    for (const one of errors as readonly KeyError[]) coverKeyError(world, one, reply.method);
  }
  switch (reply.method) {
    case "KvGet":
    case "KvBatchGet":
    case "KvScan":
      if (call?.method !== reply.method || error !== undefined || world.phase !== "safety") return;
      if (call.request.context?.staleRead === true) reached(world, "stale read served");
      else if (call.request.context?.replicaRead === true) reached(world, "follower read served");
      return;
    case "KvPrewrite":
      if (call?.method === "KvPrewrite") coverPrewrite(world, call.request, reply.response);
      return;
    case "KvCheckTxnStatus":
      return coverStatus(world, reply.response);
    case "KvCheckSecondaryLocks":
      if (call?.method === "KvCheckSecondaryLocks") {
        const { locks, commitTs } = reply.response;
        const isWhole = commitTs > 0n || locks.length === call.request.keys.length;
        if (isWhole) reached(world, "asynchronous commit resolved");
      }
      return;
    case "KvResolveLock": {
      if (call?.method !== "KvResolveLock" || error !== undefined) return;
      const { commitVersion, txnInfos } = call.request;
      const commits = commitVersion > 0n || txnInfos.some(({ status }) => status > 0n);
      const rollsBack = txnInfos.length === 0 ? commitVersion === 0n : !commits;
      if (commits) reached(world, "lock committed by another");
      if (rollsBack) reached(world, "lock rolled back by another");
      return;
    }
    default:
      return;
  }
}

function coverRegionError(world: World, error: RegionError): void {
  if (error.diskFull !== undefined) reached(world, "write refused for want of room");
  else if (error.serverIsBusy !== undefined) reached(world, "server busy");
  else if (error.notLeader !== undefined) reached(world, "not the leader");
  else if (error.epochNotMatch !== undefined) reached(world, "region changed");
  else if (error.dataIsNotReady !== undefined) reached(world, "read not settled");
  else if (error.maxTimestampNotSynced !== undefined) reached(world, "latest read not known");
}

function coverKeyError(world: World, error: KeyError, method: string): void {
  if (error.deadlock !== undefined) reached(world, "deadlock found");
  if (error.locked !== undefined) reached(world, "lock met");
  if (error.commitTsExpired !== undefined) reached(world, "commit too early");
  if (error.conflict?.reason === WriteConflict_Reason.SelfRolledBack) {
    reached(world, "own rollback met");
  } else if (error.conflict !== undefined) reached(world, "write conflict");
  const isGone = error.txnLockNotFound !== undefined || error.retryable !== "";
  if (method === "KvCommit" && isGone) reached(world, "commit without a lock");
}

function coverPrewrite(
  world: World,
  { useAsyncCommit, tryOnePc }: PrewriteRequest,
  { errors, minCommitTs, onePcCommitTs }: PrewriteResponse,
): void {
  if (errors.length > 0) return;
  if (isUpgrading(world) && !world.servers.every((machine) => isOldBuild(world, machine)))
    reached(world, "prewrite between versions");
  if (onePcCommitTs > 0n) reached(world, "one-phase commit");
  else if (useAsyncCommit || tryOnePc) {
    reached(world, minCommitTs > 0n ? "asynchronous commit" : "asynchronous commit given up");
  }
}

const STATUSES: ReadonlyMap<number, CoveragePoint> = new Map([
  [Action.TTLExpireRollback, "expired lock rolled back"],
  [Action.TTLExpirePessimisticRollback, "expired pessimistic lock rolled back"],
  [Action.LockNotExistRollback, "rollback of nothing"],
  [Action.MinCommitTSPushed, "commit timestamp pushed"],
]);

function coverStatus(world: World, { action }: CheckTxnStatusResponse): void {
  const name = STATUSES.get(action);
  if (name !== undefined) reached(world, name);
}
