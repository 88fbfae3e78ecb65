/**
 * An operator who keeps changing how many replicas a region should have, so that the placement
 * driver adds and removes peers all the time.
 */
import { Cluster } from "../../engine/protocol/gen/metapb.ts";
import { decide } from "../base/decisions/choices.ts";
import { pick } from "../base/random.ts";
import { narrateNow } from "../base/trace/trace.ts";
import { countOutcome } from "../checkers/history.ts";
import { faultLimits } from "../cluster/fault-limits.ts";
import type { Client } from "../kernel/world.ts";
import type { ClientContext, WorkloadDefinition } from "./definition.ts";
import { ScriptClient } from "./script-client.ts";

const THINK_US = 3_000_000;
const PATIENCE_US = 3_000_000;

/** The counts between which the operator switches. */
type Params = { readonly replicaCounts?: readonly number[] };

export const MEMBERSHIP: WorkloadDefinition<Params> = {
  count: ({ replicaCounts = [] }) => Number(replicaCounts.length > 0),
  client: membershipClient,
};

function membershipClient({ world, node, name, workload }: ClientContext<Params>): Client {
  const { replicaCounts = [] } = workload;
  const { replicas, hosts, stores } = world.knobs;
  faultLimits(world).fewestReplicas = Math.min(replicas, ...replicaCounts);
  const counts = replicaCounts.filter((count) => count <= (hosts || stores));
  return new ScriptClient({ world, node, name }, (client) =>
    client.operate(THINK_US, function* ({ random }) {
      const wanted = decide(random, "count", pick(random, counts));
      const cluster = Cluster.make({ maxPeerCount: wanted });
      const reply = yield* client.askPd(
        (header) => ({ method: "PutClusterConfig", request: { header, cluster } }),
        PATIENCE_US,
      );
      if (reply?.method === "GetMembers") return;
      const good =
        reply?.method === "PutClusterConfig" && reply.response.header?.error === undefined;
      countOutcome(world, name, "replica_count", good ? "ok" : "unknown");
      if (good) narrateNow(world, "cluster", `regions are to have ${wanted} replicas`);
    }),
  );
}
