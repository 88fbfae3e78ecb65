/**
 * An operator who keeps changing how many replicas a region should have, so that the placement
 * driver adds and removes peers all the time.
 */
import { Cluster } from "../../engine/protocol/gen/metapb.ts";
import { PutClusterConfigRequest } from "../../engine/protocol/gen/pdpb.ts";
import { decide } from "../decisions/choices.ts";
import type { Client, World } from "../kernel/world.ts";
import { pick } from "../random.ts";
import { narrate } from "../trace/trace.ts";
import { countOutcome } from "../checkers/history.ts";
import { placementClient } from "./placement-client.ts";

export function membershipClient(
  world: World,
  node: number,
  name: string,
  options: { readonly counts: readonly number[]; readonly thinkUs: number },
): Client {
  let wanted = 0;
  return placementClient(world, node, name, options.thinkUs, {
    ask(header, random) {
      wanted = decide(random, "count", pick(random, options.counts));
      const cluster = Cluster.make({ maxPeerCount: wanted });
      return {
        method: "PutClusterConfig",
        request: PutClusterConfigRequest.make({ header, cluster }),
      };
    },
    answered(reply) {
      const good =
        reply?.method === "PutClusterConfig" && reply.response.header?.error === undefined;
      countOutcome(world, name, "replica_count", good ? "ok" : "unknown");
      if (!good) return;
      narrate(world.trace, world.timeUs, "cluster", `regions are to have ${wanted} replicas`);
    },
  });
}
