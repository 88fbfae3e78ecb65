/**
 * The finisher of all stores. A simulated store cannot run a client's code, so a client runs it.
 */
import { CommitFinisher } from "../../client/core/locks/commit-finisher.ts";
import type { Ports } from "../../client/core/ports.ts";
import { Cluster } from "../../client/core/routing/cluster.ts";
import type { Context } from "../../engine/protocol/gen/kvrpcpb.ts";
import { FINISHER_SOURCE } from "../../engine/protocol/request-source.ts";
import { endpointsOf } from "../kernel/endpoints.ts";
import { EFFECT_STARTING } from "../kernel/events.ts";
import { on, type PerRun, perRun } from "../kernel/run-state.ts";
import type { World } from "../kernel/world.ts";

const finishers: PerRun<CommitFinisher[]> = perRun(() => []);

/** The start timestamps of the locks that stores have given to the finisher. */
export const handedOver: PerRun<Set<bigint>> = perRun(() => new Set());

/** A real finisher has its node's certificate. This one may run in the process of a user. */
export const isFromFinisher = (request: unknown): boolean =>
  (request as { readonly context?: Context }).context?.requestSource === FINISHER_SOURCE;

/** Only the first call of a run has an effect. */
export function runFinisher(world: World, ports: Ports): void {
  if (finishers(world).length > 0) return;
  const own = { ...ports, requestSource: FINISHER_SOURCE };
  const cluster = new Cluster(own, endpointsOf(world), "transactional");
  const finisher = new CommitFinisher(cluster, () => undefined);
  finishers(world).push(finisher);
  on(world, EFFECT_STARTING, (_world, _machine, effect) => {
    if (effect.type !== "finish_commit") return;
    handedOver(world).add(effect.lock.lockVersion);
    world.needsDrain = true;
    void Promise.resolve(effect.lock).then((lock) => finisher.finish(lock));
  });
}
