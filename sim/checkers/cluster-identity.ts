/** A client that has been given a region never calls another cluster, or uses its timestamps. */
import { composeTimestamp, physicalOf, Timestamp } from "../../engine/base/timestamp.ts";
import { startTsOf } from "../../client/core/pd/leader-finder.ts";
import type { RequestHeader, TsoResponse } from "../../engine/protocol/gen/pdpb.ts";
import type { PdCall, TikvCall } from "../../engine/protocol/services.ts";
import { type PerRun, perRun } from "../kernel/run-state.ts";
import type { Outcome, World } from "../kernel/world.ts";
import { violated } from "./verdict.ts";

/**
 * The cluster whose placement driver a fault has erased, and the timestamps that new clients got
 * from the empty one. The latter belong to another cluster, and so have no order with the rest.
 */
export const erasedPlacement: PerRun<{
  cluster?: bigint | undefined;
  readonly timestamps: Set<bigint>;
}> = perRun(() => ({ timestamps: new Set() }));

function noteTimestamps(world: World, { header, timestamp, count }: TsoResponse): void {
  const { cluster, timestamps } = erasedPlacement(world);
  if (cluster === undefined || header?.clusterId === cluster || timestamp === undefined) return;
  for (let i = 0; i < count; i++)
    timestamps.add(composeTimestamp(timestamp.physical, timestamp.logical - i));
}

/** Is shown one client's calls to the placement driver, and their outcomes. */
export interface IdentityWatch {
  readonly asked: (call: PdCall) => void;
  readonly askedStore: (call: TikvCall) => void;
  readonly heard: (outcome: Outcome) => void;
}

export function watchIdentity(world: World, name: string): IdentityWatch {
  let own: bigint | undefined;
  /** By the physical time of the timestamps from before its first region. */
  const issuers = new Map<number, bigint | undefined>();
  return {
    askedStore(call) {
      const ts = startTsOf(call);
      const issuer = ts === undefined ? ts : issuers.get(physicalOf(Timestamp(ts)));
      if (issuer === undefined || own === undefined || issuer === own) return;
      const text = `${name} uses timestamp ${ts} of cluster ${issuer} in cluster ${own}`;
      violated(world, "disaster recovery", text, { nodes: [name] });
    },
    asked({ request }) {
      const named = (request as { readonly header?: RequestHeader }).header?.clusterId ?? 0n;
      if (own === undefined || named === 0n || named === own) return;
      const text = `${name} has changed from cluster ${own} to cluster ${named}`;
      violated(world, "disaster recovery", text, { nodes: [name] });
    },
    heard(outcome) {
      if (outcome.type !== "reply") return;
      if (outcome.reply.method === "Tso" && own === undefined) {
        const { header, timestamp } = outcome.reply.response;
        if (timestamp !== undefined) issuers.set(timestamp.physical, header?.clusterId);
        noteTimestamps(world, outcome.reply.response);
      }
      if (outcome.reply.method !== "GetRegion") return;
      const { header, region } = outcome.reply.response;
      if (region !== undefined) own ??= header?.clusterId;
    },
  };
}
