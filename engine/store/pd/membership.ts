/** Asks PD for regions, to learn whether this store still has a peer in them. */
import type { Key } from "../../base/bytes.ts";
import type { RegionId } from "../../base/ids.ts";
import { GetRegionByIDRequest, ScanRegionsRequest } from "../../protocol/gen/pdpb.ts";
import { callPd, callPdOnce } from "./calls.ts";
import { header } from "./header.ts";
import type { Purpose } from "./state.ts";
import type { PdTurn } from "./turn.ts";

const REGIONS_PER_SCAN = 128;

/** Asks for the first regions in a range. */
export function askRegions(turn: PdTurn, purpose: Purpose, startKey: Key, endKey: Key): void {
  const limit = REGIONS_PER_SCAN;
  const request = ScanRegionsRequest.make({ header: header(turn), startKey, endKey, limit });
  callPdOnce(turn, purpose, { method: "ScanRegions", request });
}

export function askMembership(turn: PdTurn, region: RegionId): void {
  callPd(
    turn,
    { type: "check_membership", region },
    {
      method: "GetRegionByID",
      request: GetRegionByIDRequest.make({ header: header(turn), regionId: region }),
    },
  );
}
