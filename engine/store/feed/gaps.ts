/**
 * Gives the gaps of a region (`region/feed-gaps.ts`) a timestamp. It is drawn after they were
 * applied, so it lies above every snapshot and every resolved ts that does not reflect them.
 */
import type { LogIndex, RegionId } from "../../base/ids.ts";
import { composeTimestamp } from "../../base/timestamp.ts";
import type { TsoResponse } from "../../protocol/gen/pdpb.ts";
import { isLeader } from "../../raft/query.ts";
import { encodeEntry } from "../../region/command.ts";
import { propose } from "../../region/drive.ts";
import { lacksGapTimestamp } from "../../region/feed-gaps.ts";
import { isMergeSource } from "../../region/merge-state.ts";
import { regionId, type Replica } from "../../region/replica.ts";
import { requestTimestamp } from "../timestamps/oracle.ts";
import type { FeedTurn } from "./turn.ts";

export function requestGapTimestamp(turn: FeedTurn, replica: Replica): void {
  if (!needsTimestamp(replica) || turn.pd.registration.type !== "joined") return;
  const purpose = { region: regionId(replica), index: replica.applied };
  requestTimestamp(turn, { type: "gap_timestamp", ...purpose });
}

/** `response` is undefined if the call failed. The next tick repeats it. */
export function onGapTimestamp(
  turn: FeedTurn,
  { region, index }: { readonly region: RegionId; readonly index: LogIndex },
  response: TsoResponse | undefined,
): void {
  const drawn = response?.timestamp;
  const replica = turn.replicas.get(region);
  if (drawn === undefined || replica === undefined || !needsTimestamp(replica)) return;
  const ts = composeTimestamp(drawn.physical, drawn.logical);
  const data = encodeEntry({ type: "gap_timestamp", index, ts }, turn.wire);
  propose(turn, replica, [{ data, callers: [] }]);
}

/** Any proposal without a client may be the timestamp. */
const needsTimestamp = (replica: Replica): boolean =>
  lacksGapTimestamp(replica.region) &&
  isLeader(replica.raft) &&
  replica.damaged === undefined &&
  !isMergeSource(replica) &&
  replica.pending.every(({ callers }) => callers.length > 0);
