/** Holds GC back for a client that writes at an old timestamp, as TiDB does for an import. */
import type { Cluster } from "../../engine/client/cluster.ts";
import { ClientError } from "../../engine/client/errors.ts";
import { RequestHeader, SetGCBarrierRequest } from "../../engine/protocol/gen/pdpb.ts";
import type { World } from "../kernel/world.ts";
import { backoffOf } from "./calls.ts";
import { PATIENCE } from "./library.ts";
import { endpointsOf } from "../kernel/endpoints.ts";

const NO_EXPIRY = 2n ** 63n - 1n;

/** Sets or moves a GC barrier. Throws a `ClientError` if no member confirms it. */
export async function holdGc(
  world: World,
  cluster: Cluster,
  barrierId: string,
  barrierTs: bigint,
): Promise<void> {
  const options = { timeoutMs: PATIENCE.timeoutMs, signal: undefined };
  const clusterId = await cluster.placement.clusterId(backoffOf(cluster));
  const header = RequestHeader.make({ clusterId });
  const request = SetGCBarrierRequest.make({ header, barrierId, barrierTs, ttlSeconds: NO_EXPIRY });
  const call = { method: "SetGCBarrier", request } as const;
  for (const endpoint of endpointsOf(world)) {
    const answer = await cluster.ports.transport.pd(endpoint, call, options);
    const reply = answer.ok ? answer.reply : undefined;
    if (reply?.method === "SetGCBarrier" && reply.response.newBarrierInfo !== undefined) return;
  }
  throw new ClientError("refused", "no member confirmed the GC barrier");
}
