/**
 * A store answers each request once, and serves a read only within the bounds that it has learned.
 */
import type { Ticket } from "../../../engine/base/ids.ts";
import { type Context, IsolationLevel } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall, TikvReply } from "../../../engine/protocol/services.ts";
import { isRawOnly } from "../../../engine/raw/keys.ts";
import { epochOf } from "../../../engine/region/descriptor.ts";
import type { Replica } from "../../../engine/region/replica.ts";
import type { StoreState } from "../../../engine/store/state.ts";
import { checkLocalRead } from "./lease-reads.ts";
import { checkPendingCommits, isTimestamped, timestampOf } from "./pending-commits.ts";
import { checkFloor } from "./read-floors.ts";
import { checkRegionError } from "./region-errors.ts";
import { safeTsIn } from "../published-resolved-ts.ts";
import { checkMaxTsOfWrite } from "./scheduler.ts";
import {
  type OpenRequest,
  groupRecord,
  type TimestampedRead,
  publishedOf,
} from "../published-state.ts";
import {
  type StoreStep,
  verify,
  protectedTs,
  replicaIn,
  unjudged,
  CHANGED,
  SEVERAL_INPUTS,
} from "../published-step.ts";
import { checkTouchedKeys } from "./touched-keys.ts";
import { checkRead } from "../reads.ts";
import { checkPageSize } from "../resources/sizes.ts";
import { isBackupMark } from "../../../engine/protocol/request-source.ts";

const RECENT_READS = 32;
const UNTIMED_READ = /^(Raw.*(Get|Scan|Checksum)|KvBufferBatchGet|MvccGet)/;

/** Call before the step's commit indexes are recorded. */
export function recordRequests({ world, record, nowMs, before, after, inputs }: StoreStep): void {
  const { groups, issuedTs } = publishedOf(world);
  for (const input of inputs) {
    if (input.type !== "request") continue;
    const context = contextOf(input.call);
    const commit = groups.get(context?.regionId ?? -1)?.commit ?? 0;
    record.requests.set(input.ticket, {
      call: input.call,
      arrivedMs: nowMs,
      isAtLeader: [before, after].some(
        (state) => replicaIn(state, context?.regionId ?? 0)?.raft.role === "leader",
      ),
      peer: context && replicaIn(before, context.regionId)?.peer.id,
      term: context && replicaIn(before, context.regionId)?.raft.term,
      commit,
      issuedTs,
      safePoint: safePointFor(before, context) ?? 0n,
    });
  }
}

/** `reply` is undefined if the request is refused or passed to a plugin. */
export function checkReply(step: StoreStep, ticket: Ticket, reply: TikvReply | undefined): void {
  const request = step.record.requests.get(ticket);
  step.record.requests.delete(ticket);
  if (request === undefined) {
    // The store's own requests have tickets far above the driver's.
    if (ticket >= step.machine.nextTicket) return;
    return verify(step, "accounting", `answers request ${ticket} (${reply?.method}) twice`);
  }
  if (reply !== undefined) {
    checkRegionError(step, request, reply);
    checkMaxTsOfWrite(step, request, reply);
    checkTouchedKeys(step, ticket, request.call, reply);
    if (returnsData(reply)) checkReadBounds(step, request, reply);
    checkRead(
      step.world,
      { store: step.machine.name, issuedTs: request.issuedTs },
      request.call,
      reply,
    );
  }
}

function checkReadBounds(step: StoreStep, request: OpenRequest, reply: TikvReply): void {
  const { call, commit } = request;
  const context = contextOf(call);
  if (context === undefined || isBackupMark(call)) return;
  // A store without transactions has no locks, and says so without reading.
  if (call.method === "KvScanLock" && isRawOnly(step.after.config.region.raw)) return;
  checkPageSize(step, call, reply);
  const replica = replicaIn(step.after, context.regionId);
  if (replica === undefined || epochOf(replica.region).version !== context.regionEpoch?.version)
    return void unjudged(step, "read index", CHANGED);
  // A slow read keeps its snapshot while its peer is removed and a new one is created.
  if (request.peer !== undefined && request.peer !== replica.peer.id)
    return void unjudged(step, "read index", CHANGED);
  // Above its safe ts, a leader may serve a stale read by the rules of a normal one.
  const isStale =
    context.staleRead &&
    isTimestamped(call) &&
    call.method !== "KvScanLock" &&
    !(request.isAtLeader && timestampOf(call) > safeTsIn(step.after, replica));
  if (!isStale) {
    checkFloor(step, call.method, replica.applied, commit, context.regionId);
    checkLocalRead(step, call, context, replica);
  }
  if (isTimestamped(call)) checkReadTs(step, replica, call, request, isStale);
}

/** A store whose disk has failed does nothing more, so no request may still wait. */
export function checkAllAnswered(step: StoreStep): void {
  const [open] = step.record.requests.values();
  verify(step, "leaks", open && `leaves ${open.call.method} unanswered after a disk failure`);
}

function checkReadTs(
  step: StoreStep,
  replica: Replica,
  call: TimestampedRead,
  request: OpenRequest,
  isStale: boolean,
): void {
  const { safePoint, issuedTs } = request;
  const { context } = call.request;
  const ts = timestampOf(call);
  const { id } = replica.region;
  if (ts < safePoint && call.method !== "KvScanLock")
    return verify(
      step,
      "GC bounds",
      `serves a read at ${ts} below its safe point ${safePoint}`,
      id,
    );
  if (isStale) {
    const safe = safeTsIn(step.after, replica);
    // News of a later version may have replaced the safe ts since the read began.
    const problem =
      ts > safe && (safe > 0n || isSingleRequest(step))
        ? `serves a stale read at ${ts} above its safe ts ${safe}`
        : undefined;
    return verify(step, "resolved ts", problem, id);
  }
  if (context?.isolationLevel === IsolationLevel.RC) return;
  // A stale read may have been served before its replica lost its safe ts.
  if (context?.staleRead !== true || isSingleRequest(step))
    checkPendingCommits(step, replica, call, request);
  else unjudged(step, "pending commits", SEVERAL_INPUTS);
  if (ts > issuedTs) return;
  const { readTs, recentReads } = groupRecord(step.world, id);
  const { timestamps } = step.after;
  const isBelowMaxTs = context?.replicaRead !== true && ts <= timestamps.concurrency.maxTs;
  if (!isBelowMaxTs) {
    if (recentReads.push(call) > RECENT_READS) recentReads.shift();
  } else if (ts > (readTs.get(replica.raft.term) ?? 0n)) readTs.set(replica.raft.term, ts);
  if (context?.replicaRead === true) return;
  const maxTs = protectedTs(step.after);
  verify(
    step,
    "max_ts",
    maxTs < ts ? `serves ${call.method} at ${ts} with max_ts ${maxTs}` : undefined,
    id,
  );
}

function safePointFor(state: StoreState, context: Context | undefined): bigint | undefined {
  if (state.config.region.raw.apiV2 !== true) return state.safePoint;
  const keyspace = context?.keyspace;
  return keyspace?.case === "keyspaceId" ? state.keyspaceSafePoints.get(keyspace.value) : undefined;
}

export const isSingleRequest = ({ inputs }: StoreStep): boolean =>
  inputs.length === 1 && inputs[0]?.type === "request";

function contextOf(call: TikvCall): Context | undefined {
  const isRead = isTimestamped(call) || UNTIMED_READ.test(call.method);
  return isRead ? (call.request as { readonly context?: Context }).context : undefined;
}

function returnsData({ method, response }: TikvReply): boolean {
  if ("regionError" in response && response.regionError !== undefined) return false;
  if ("error" in response && response.error !== undefined && response.error !== "") return false;
  if (method === "Coprocessor") return response.locked === undefined && response.otherError === "";
  return (method !== "KvBatchGet" && method !== "KvScan") || response.pairs[0]?.error === undefined;
}
