/** Asks PD for the peers of a region, to learn whether this store still has one. */
import type { RegionId } from "../../base/ids.ts";
import { GetRegionByIDRequest } from "../../protocol/gen/pdpb.ts";
import { callPd } from "./calls.ts";
import { header } from "./header.ts";
import type { PdTurn } from "./turn.ts";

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
