/**
 * Overload: many concurrent users of the client library, without think time. The servers'
 * processors may be slowed meanwhile, so that few simulated requests saturate them.
 */
import type { World } from "../kernel/world.ts";
import { pick, type Random } from "../base/random.ts";
import { LOAD_KINDS, type LoadKind, startLoad } from "../workloads/load.ts";
import { slowDown } from "./processors.ts";
import { type InjectedFault, type TimedFault, lasting } from "./definition.ts";

export interface Overload {
  readonly type: "overload";
  readonly kind: LoadKind;
  readonly users: number;
  /** The slowdown of all processors. */
  readonly times: number;
}

/** Needs raw, bank or recorded clients. */
export const OVERLOAD: TimedFault<{ readonly type: "overload" }, Overload> = {
  types: ["overload"],
  events: { overload: { kind: "text", users: "number", times: "number" } },
  draw: (_, random) => drawOverload(random),
  inject: overload,
  describe({ users, kind, times }, lastsUs) {
    const slow = times === 1 ? "" : `, on processors that are ${times} times slower`;
    return `${users} users overload the cluster with ${kind} ${lasting(lastsUs)}${slow}`;
  },
  needsTiming: true,
};

export function drawOverload(random: Random): Overload {
  const kind = pick(random, LOAD_KINDS);
  const isLarge = kind === "bulk writes" || kind === "deleted writes";
  const users = pick(random, isLarge ? [4, 8] : [16, 48]);
  return { type: "overload", kind, users, times: pick(random, [1, 30, 300]) };
}

/** Bounds what one overload costs to simulate. */
const OPERATIONS_PER_USER = 4;

export function overload(world: World, { kind, users, times }: Overload): InjectedFault {
  const load = startLoad(world, kind, users, OPERATIONS_PER_USER);
  const restore = slowDown(world.servers, times);
  return {
    end() {
      load.isStopped = true;
      restore();
    },
  };
}
