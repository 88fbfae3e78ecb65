/** PD's answers have the fields without which TiKV's clients lose writes or crash. */
import type { PlacementReply } from "../../engine/placement/types.ts";
import type { RegionResponse } from "../../engine/protocol/gen/pdpb.ts";
import { PLACEMENT_STEPPED } from "../kernel/events.ts";
import { on } from "../kernel/run-state.ts";
import type { World } from "../kernel/world.ts";
import { type Problem, verify } from "./published-step.ts";
import { type CheckName, checkName } from "./verdict.ts";

export const ROUTES: CheckName = checkName("routes");

type Route = Pick<RegionResponse, "region" | "leader">;

export function watchRoutes(world: World): void {
  on(world, PLACEMENT_STEPPED, (_, { machine, inputs, effects }) => {
    const judge = (problem: Problem): void => verify({ world, machine }, ROUTES, problem);
    for (const effect of effects) {
      if (effect.type !== "reply") continue;
      const { reply, ticket } = effect;
      for (const route of routesIn(reply)) judge(problemOf(route));
      if (reply.method === "GetMembers")
        judge(reply.response.leader === undefined ? "lists members without a leader" : undefined);
      if (reply.method !== "GetRegion") continue;
      const { region, header } = reply.response;
      if (region !== undefined || header?.error !== undefined) continue;
      const isNew = inputs.some((input) => input.type === "request" && input.ticket === ticket);
      judge(isNew ? "does not wait for the report of a missing region" : undefined);
    }
  });
}

function routesIn({ method, response }: PlacementReply): Iterable<Route> {
  if (method === "GetRegion" || method === "GetPrevRegion" || method === "GetRegionByID")
    return response.region === undefined ? [] : [response];
  if (method === "ScanRegions" || method === "BatchScanRegions") return response.regions;
  return method === "QueryRegion" ? response.regionsById.values() : [];
}

function problemOf({ region, leader }: Route): Problem {
  if (leader === undefined) return `names no leader of region ${region?.id}`;
  const isPeer = region?.peers.some(({ storeId }) => storeId === leader.storeId) === true;
  return isPeer ? undefined : `names store ${leader.storeId}, which region ${region?.id} lacks`;
}
