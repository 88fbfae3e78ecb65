/** Writes region tombstones. That of region 0 holds the watermark and other facts of the store. */
import type { RegionId } from "../../base/ids.ts";
import { encodeTombstone } from "../../region/meta.ts";
import { stageRecord } from "../../region/records.ts";
import type { Tombstone } from "../../region/registry.ts";
import type { DiskTurn } from "./turn.ts";

export const WATERMARK = 0 as RegionId;

export const tombstoneWatermark = (turn: DiskTurn): number =>
  turn.replicas.tombstone(WATERMARK)?.peer ?? 0;

export function amendWatermark(turn: DiskTurn, change: Partial<Tombstone>): void {
  const old = turn.replicas.tombstone(WATERMARK);
  writeTombstone(turn, { region: WATERMARK, peer: 0, confVer: 0, version: 0, ...old, ...change });
}

export function writeTombstone(turn: DiskTurn, tombstone: Tombstone): void {
  const meta = encodeTombstone(tombstone, turn.wire);
  stageRecord(turn, { type: "destroy", region: tombstone.region, meta });
  turn.replicas.bury(tombstone);
}
