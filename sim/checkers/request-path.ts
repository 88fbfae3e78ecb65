/** Checks readiness in the runs that have the request path. The part `service` checks the rest. */
import * as idMap from "../../engine/base/id-map.ts";
import { GRACE_MS } from "../../engine/service/readiness.ts";
import { replicas } from "../../engine/store/index.ts";
import { readClock } from "../clock/clock.ts";
import { SERVER_OPENED, STORE_STEPPED } from "../kernel/events.ts";
import { serviceOf } from "../kernel/request-path.ts";
import { on } from "../kernel/run-state.ts";
import type { Machine, World } from "../kernel/world.ts";
import { STORE_READY } from "../cluster/service/events.ts";
import { checkName, passed, violated } from "./verdict.ts";

const READINESS = checkName("readiness");

interface Start {
  readonly atMs: number;
  /** By region: the peer, and the index that it has not reached yet. */
  readonly lagging: Map<number, { readonly peer: number; readonly index: number }>;
}

/**
 * Within its grace period, a store is ready only after each replica that it started with has
 * applied what any store had applied at that start, or has hibernated or been removed.
 */
export function watchRequestPath(world: World): void {
  if (serviceOf(world).path === undefined) return;
  const starts = new Map<Machine, Start>();
  const nowMs = ({ clock }: Machine): number => readClock(clock, world.timeUs).monotonicMs;
  on(world, SERVER_OPENED, (_, machine) => {
    if (machine.kind !== "store" || machine.state === undefined) return;
    const lagging: Start["lagging"] = new Map();
    for (const { region, peer } of replicas(machine.state)) {
      const applied = world.stores.map(
        ({ state }) => (state && idMap.get(state.replicas.byId, region.id)?.applied) ?? 0,
      );
      lagging.set(region.id, { peer: peer.id, index: Math.max(...applied) });
    }
    starts.set(machine, { atMs: nowMs(machine), lagging });
  });
  on(world, STORE_STEPPED, (_, { machine, after }) => {
    const { byId, activity } = after.replicas;
    const { lagging } = starts.get(machine)!;
    for (const [id, { peer, index }] of lagging) {
      const replica = idMap.get(byId, id);
      if (
        replica?.peer.id !== peer ||
        replica.applied >= index ||
        idMap.has(activity.hibernating, id)
      )
        lagging.delete(id);
    }
  });
  on(world, STORE_READY, (_, machine) => {
    const { atMs, lagging } = starts.get(machine)!;
    if (nowMs(machine) - atMs >= GRACE_MS) return;
    if (lagging.size === 0) return passed(world, READINESS);
    const [{ name }, regions] = [machine, [...lagging.keys()].join(", ")];
    const text = `${name} is ready before it has caught up in region ${regions}`;
    violated(world, READINESS, text, { nodes: [name] });
  });
}
