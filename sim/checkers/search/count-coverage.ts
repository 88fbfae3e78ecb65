/** Counts coverage points from the events of a run. */
import { reached } from "../../cluster/coverage-points.ts";
import type { World, Machine } from "../../kernel/world.ts";
import { on } from "../../kernel/run-state.ts";
import {
  EFFECT_STARTING,
  PLACEMENT_STEPPED,
  type PlacementTransition,
  RAFT_MESSAGE_PRODUCED,
  REPLICA_CHANGED,
  SERVER_OPENED,
  type ServerEffect,
  STORE_STEPPED,
} from "../../kernel/events.ts";
import { coverStart, coverStore, coverReplica, coverLine, coverJob } from "./store-coverage.ts";
import { coverMessage, coverMember } from "./raft-coverage.ts";
import { PEER_CHANGED } from "../group.ts";
import { coverReply } from "./reply-coverage.ts";
import type { TikvReply } from "../../../engine/protocol/services.ts";

export function countCoverage(world: World): void {
  on(world, SERVER_OPENED, (_world, _machine, effects) => coverStart(world, effects));
  on(world, STORE_STEPPED, coverStore);
  on(world, PLACEMENT_STEPPED, coverPlacement);
  on(world, RAFT_MESSAGE_PRODUCED, (_world, _machine, _region, _from, _to, message) =>
    coverMessage(world, message),
  );
  on(world, REPLICA_CHANGED, (_world, _machine, before, replica) => {
    if (before !== undefined) coverReplica(world, before, replica);
  });
  on(world, PEER_CHANGED, (_, group, member, before) => {
    if (before !== undefined) coverMember(world, group, member, before);
  });
  on(world, EFFECT_STARTING, coverEffect);
}

function coverEffect(world: World, { kind, serving }: Machine, effect: ServerEffect): void {
  if (effect.type === "log") coverLine(world, effect);
  else if (effect.type === "job") coverJob(world, effect.job);
  else if (effect.type === "reply" && kind === "store")
    coverReply(world, serving.get(effect.ticket)?.request, effect.reply as TikvReply);
  else if (effect.type === "refuse" && serving.get(effect.ticket)?.request.method === "Tso")
    reached(world, "oracle refused");
}

function coverPlacement(world: World, { before, after }: PlacementTransition): void {
  const [old, now] = [before.leadership, after.leadership];
  if (old === undefined || now === undefined) return;
  if (now.oracle.allocator.limit > old.oracle.allocator.limit) reached(world, "window extended");
  if (now.scheduling.running.size > old.scheduling.running.size) reached(world, "operator begun");
}
