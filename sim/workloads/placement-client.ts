/**
 * A client that asks the placement driver for one thing after another. Its first question is for
 * the cluster's id, which all others must name.
 */
import { GetMembersRequest, RequestHeader } from "../../engine/protocol/gen/pdpb.ts";
import type { PdCall, PdReply } from "../../engine/protocol/services.ts";
import { firstGuess } from "./operations.ts";
import type { Client, Outcome, World } from "../kernel/world.ts";
import type { Random } from "../base/random.ts";
import { askPlacement } from "../kernel/transport.ts";
import { pacingOf } from "./pacing.ts";

const PATIENCE_US = 3_000_000;

export interface Questions {
  readonly ask: (header: RequestHeader, random: Random) => PdCall;
  /** `reply` is undefined where nobody has answered. */
  readonly answered: (reply: PdReply | undefined) => void;
}

export function placementClient(
  world: World,
  node: number,
  name: string,
  thinkUs: number,
  { ask, answered }: Questions,
): Client {
  let clusterId = 0n;
  let tag = 0;
  const pacing = pacingOf(
    world,
    () => client,
    thinkUs,
    ({ random }) => {
      tag += 1;
      const call = ask(RequestHeader.make({ clusterId }), random);
      const first = { method: "GetMembers", request: GetMembersRequest.make() } as const;
      const origin = { type: "client", client, tag } as const;
      askPlacement(world, origin, clusterId === 0n ? first : call, PATIENCE_US);
    },
  );
  const client: Client = {
    node,
    name,
    leader: firstGuess(world, name),
    start: pacing.rest,
    wake: pacing.wake,
    answered(about: number, outcome: Outcome) {
      if (about !== tag) return;
      const reply = outcome.type === "reply" ? (outcome.reply as PdReply) : undefined;
      if (reply?.method === "GetMembers") clusterId = reply.response.header?.clusterId ?? 0n;
      else answered(reply);
      pacing.rest();
    },
  };
  return client;
}
