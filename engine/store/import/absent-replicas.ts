/**
 * Staged tables whose region has no replica on this store. After a restart, a split or a message
 * may create the replica again at any time, so the tables stay while PD lists a peer here.
 */
import type { RegionId } from "../../base/ids.ts";
import type { GetRegionResponse } from "../../protocol/gen/pdpb.ts";
import { waitingTables } from "../../storage/lsm/staged.ts";
import { stepDisk } from "../disk/io.ts";
import { isPdCallPending } from "../pd/calls.ts";
import { askMembership } from "../pd/membership.ts";
import type { IncomingTables } from "./state.ts";
import type { ImportTurn } from "./turn.ts";

/** The delay lets PD learn of a new peer or region first. */
const isDue = ({ now, regionConfig }: ImportTurn, { activeAt }: IncomingTables): boolean =>
  now.monotonicMs - activeAt > regionConfig.snapshotGiveUpMs;

export function askIfRemoved(turn: ImportTurn, incoming: IncomingTables): IncomingTables {
  const { staged, noticeAt = incoming.activeAt } = incoming;
  const now = turn.now.monotonicMs;
  if (!isDue(turn, incoming) || now - noticeAt < turn.regionConfig.chunkRetryMs) return incoming;
  if (turn.pd.registration.type !== "joined") return incoming;
  if (!isPdCallPending(turn, { type: "check_membership", region: staged.region }))
    askMembership(turn, staged.region);
  return { ...incoming, noticeAt: now };
}

export function discardIfRemoved(
  turn: ImportTurn,
  region: RegionId,
  { header, region: current }: GetRegionResponse,
): void {
  if (header?.error !== undefined || turn.replicas.get(region) !== undefined) return;
  if (current?.peers.some(({ storeId }) => storeId === turn.store) === true) return;
  for (const incoming of turn.imports.incoming) {
    const { staged } = incoming;
    if (staged.region !== region || !isDue(turn, incoming)) continue;
    if (waitingTables(turn.storage.tree).includes(staged))
      stepDisk(turn, { type: "unstage", staged });
  }
}
