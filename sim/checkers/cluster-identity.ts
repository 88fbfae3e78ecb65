/** A client that has been given a region never calls another cluster. */
import type { RequestHeader } from "../../engine/protocol/gen/pdpb.ts";
import type { PdCall } from "../../engine/protocol/services.ts";
import type { Outcome, World } from "../kernel/world.ts";
import { violated } from "./verdict.ts";

/** Is shown one client's calls to the placement driver, and their outcomes. */
export interface IdentityWatch {
  readonly asked: (call: PdCall) => void;
  readonly heard: (outcome: Outcome) => void;
}

export function watchIdentity(world: World, name: string): IdentityWatch {
  let own: bigint | undefined;
  return {
    asked({ request }) {
      const named = (request as { readonly header?: RequestHeader }).header?.clusterId ?? 0n;
      if (own === undefined || named === 0n || named === own) return;
      const text = `${name} has changed from cluster ${own} to cluster ${named}`;
      violated(world, "disaster recovery", text, { nodes: [name] });
    },
    heard(outcome) {
      if (outcome.type !== "reply" || outcome.reply.method !== "GetRegion") return;
      const { header, region } = outcome.reply.response;
      if (region !== undefined) own ??= header?.clusterId;
    },
  };
}
