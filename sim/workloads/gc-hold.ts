/** Holds GC back for a client that writes at an old timestamp, as TiDB does for an import. */
import { Backoff } from "../../engine/client/backoff.ts";
import type { Cluster } from "../../engine/client/cluster.ts";
import { ClientError } from "../../engine/client/errors.ts";
import { RequestHeader, SetGCBarrierRequest } from "../../engine/protocol/gen/pdpb.ts";
import type { World } from "../kernel/world.ts";
import { PATIENCE } from "./library.ts";
import { endpointsOf } from "../kernel/endpoints.ts";

const NO_EXPIRY = 2n ** 63n - 1n;

/** Sets or moves a GC barrier. Throws a `ClientError` if no member confirms it. */
export async function holdGc(
  world: World,
  { ports, placement }: Cluster,
  barrierId: string,
  barrierTs: bigint,
): Promise<void> {
  const { timeoutMs } = PATIENCE;
  const clusterId = await placement.clusterId(new Backoff(ports, timeoutMs, undefined));
  const header = RequestHeader.make({ clusterId });
  const request = SetGCBarrierRequest.make({ header, barrierId, barrierTs, ttlSeconds: NO_EXPIRY });
  for (const endpoint of endpointsOf(world)) {
    const answer = await ports.transport.pd(
      endpoint,
      { method: "SetGCBarrier", request },
      { timeoutMs, signal: undefined },
    );
    if (
      answer.ok &&
      answer.reply.method === "SetGCBarrier" &&
      answer.reply.response.newBarrierInfo !== undefined
    )
      return;
  }
  throw new ClientError("refused", "no member confirmed the GC barrier");
}
