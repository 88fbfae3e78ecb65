/** Dispatches PD's responses by the purpose of their calls. */
import { unreachable } from "../base/assert.ts";
import type { Ticket } from "../base/ids.ts";
import { ErrorType } from "../protocol/gen/pdpb.ts";
import { onSafePoints, onAllSafePoints } from "./gc/safe-points.ts";
import { onRecoveryNotice, onRecoveryPlan } from "./recovery/rounds.ts";
import { onRegistrationAnswer } from "./pd/registration.ts";
import { onSplitCheck } from "./replicas/pending-splits.ts";
import { askMembership } from "./pd/membership.ts";
import { onMembership } from "./replicas/membership.ts";
import { onRegionOrders } from "./heartbeats/operators.ts";
import { reportRequested } from "./heartbeats/send.ts";
import { onSplitIds } from "./split/propose.ts";
import { recordTso } from "./timestamps/oracle.ts";
import { onDetectorLocated } from "./deadlock/reporting.ts";
import { onResolvedTimestamp } from "./resolved-ts/rounds.ts";
import { onMaxTs } from "./timestamps/max-ts.ts";
import type { StoreTurn } from "./turn.ts";
import type { PlacementAnswer } from "./types.ts";
import { adoptLevel } from "./disk/feature-level.ts";
import { onStaleCheck } from "./replicas/stale.ts";
import { onTombstoneCheck } from "./replicas/tombstones.ts";
import { onPeerCheck } from "./replicas/raft-messages.ts";
import { takePdCall } from "./pd/calls.ts";
import { reportSoon } from "./pd/report-soon.ts";
import { withoutProblems } from "../base/problems.ts";
import { noteProblem } from "../region/turn.ts";
import { onMark } from "./pd/directory-marks.ts";
import { checkedAnswer } from "./pd/response-checks.ts";
import { requestFullReport } from "./leases/tick.ts";
import { onGapTimestamp } from "./feed/gaps.ts";
import { onWatchTimestamp } from "./feed/requested-rounds.ts";
import { onFeedTimestamp } from "./feed/resolve.ts";
import { onExpiryReported } from "./pd/expiry-report.ts";
import { onLeaderRanks } from "./drain/successors.ts";
import { onLoadSplits } from "./load/split.ts";
import { onAccessPolicy } from "./pd/access-policy.ts";

export function onPlacementAnswer(turn: StoreTurn, ticket: Ticket, given: PlacementAnswer): void {
  const pending = takePdCall(turn, ticket);
  if (pending === undefined) return;
  const { purpose } = pending;
  const answer = checkedAnswer(turn, given);
  const reply = answer.ok ? answer.reply : undefined;
  if (reply?.method === "Tso") recordTso(turn, pending, reply.response);
  if (reply?.method === "PutStore" || reply?.method === "StoreHeartbeat") {
    adoptLevel(turn, reply.response.featureLevel);
  }
  switch (purpose.type) {
    case "registration":
      onRegistrationAnswer(turn, answer);
      return;
    case "recovery":
      if (reply?.method === "StoreHeartbeat") onRecoveryPlan(turn, reply.response.recovery);
      return;
    case "store_heartbeat":
      if (reply?.method === "StoreHeartbeat") onMark(turn, reply.response.mark);
      noteHeartbeatFailure(turn, answer);
      if (reply?.method === "StoreHeartbeat") onRecoveryNotice(turn, reply.response);
      if (reply?.method === "StoreHeartbeat") reportRequested(turn, reply.response.reportRegions);
      if (reply?.method === "StoreHeartbeat") onLoadSplits(turn, reply.response.loadSplits);
      onLeaderRanks(
        turn,
        pending.at,
        reply?.method === "StoreHeartbeat" ? reply.response.leaderRanks : undefined,
      );
      // A lost response may have carried the request.
      if (reply?.method !== "StoreHeartbeat" || reply.response.requireDetailedReport) {
        requestFullReport(turn);
      }
      return;
    case "safe_points":
      if (reply?.method === "GetGCState") onSafePoints(turn, reply.response);
      if (reply?.method === "GetAllKeyspacesGCStates") onAllSafePoints(turn, reply.response);
      return;
    case "expiry_report":
      if (reply?.method === "PutStore") onExpiryReported(turn, reply.response);
      return;
    case "access_policy":
      if (reply?.method === "GetAccessPolicy") onAccessPolicy(turn, pending.at, reply.response);
      return;
    case "region_heartbeat":
      if (reply?.method !== "RegionHeartbeat" || reply.response.header?.error !== undefined) {
        reportSoon(turn, purpose.region);
      }
      if (reply?.method === "RegionHeartbeat") {
        // The leader of a region that unsafe recovery has replaced may still have its quorum.
        if (reply.response.header?.error?.type === ErrorType.REGION_NOT_FOUND)
          askMembership(turn, purpose.region);
        onRegionOrders(turn, purpose.region, reply.response);
      }
      return;
    case "check_membership":
      if (reply?.method === "GetRegionByID") onMembership(turn, purpose.region, reply.response);
      return;
    case "check_split":
      if (reply?.method === "ScanRegions") onSplitCheck(turn, purpose, reply.response);
      return;
    case "check_stale":
      if (reply?.method === "ScanRegions") onStaleCheck(turn, purpose, reply.response);
      return;
    case "check_tombstone":
      if (reply?.method === "GetRegionByID") onTombstoneCheck(turn, purpose, reply.response);
      return;
    case "check_peer":
      if (reply?.method === "GetRegionByID") onPeerCheck(turn, purpose, reply.response.region);
      return;
    case "max_timestamp":
      onMaxTs(turn, purpose.region, purpose, reply?.method === "Tso" ? reply.response : undefined);
      return;
    case "resolved_timestamp":
      onResolvedTimestamp(turn, reply?.method === "Tso" ? reply.response : undefined);
      return;
    case "feed_timestamp":
      onFeedTimestamp(turn, reply?.method === "Tso" ? reply.response : undefined);
      return;
    case "watch_timestamp":
      onWatchTimestamp(turn, reply?.method === "Tso" ? reply.response : undefined);
      return;
    case "gap_timestamp":
      onGapTimestamp(turn, purpose, reply?.method === "Tso" ? reply.response : undefined);
      return;
    case "oracle":
    case "resolved_report":
      return;
    case "detector":
      if (reply?.method === "GetRegion") onDetectorLocated(turn, reply.response);
      return;
    case "split":
      onSplitIds(turn, purpose, reply?.method === "AskBatchSplit" ? reply.response : undefined);
      return;
    default:
      unreachable(purpose);
  }
}

const UNHEARD = "store heartbeats fail";

function noteHeartbeatFailure(turn: StoreTurn, answer: PlacementAnswer): void {
  const reply = answer.ok && answer.reply.method === "StoreHeartbeat" ? answer.reply : undefined;
  const cause = answer.ok
    ? reply?.response.header?.error?.message
    : "no PD leader accepts the call";
  if (cause === undefined)
    turn.problems = withoutProblems(turn.problems, ({ message }) => message === UNHEARD);
  else noteProblem(turn, { message: UNHEARD, subject: "PD", cause, graceMs: 20_000 });
}
