/**
 * Keeps a window open: the first store that enters it hears no other server for a while. Clients
 * still reach it, and every replica of the region gets requests of every kind meanwhile.
 */
import type { TikvCall } from "../../engine/protocol/services.ts";
import type { Replica } from "../../engine/region/replica.ts";
import { replicaIn } from "../checkers/published-step.ts";
import { later } from "../cluster/later.ts";
import { requestDirectly } from "../cluster/splits.ts";
import { IS_OPEN, pendingLockOf, type Window, WINDOWS } from "../cluster/windows.ts";
import { seededDraws, settle } from "../base/decisions/decisions.ts";
import { STORE_STEPPED } from "../kernel/events.ts";
import { on } from "../kernel/run-state.ts";
import type { StoreMachine, World } from "../kernel/world.ts";
import { clog } from "../network/network.ts";
import type { Link } from "../network/topology.ts";
import { chance, pick, sample } from "../base/random.ts";
import { narrateNow } from "../base/trace/trace.ts";
import { readsOf, writesOf } from "../workloads/aimed-calls.ts";
import { lasting, type TimedFault } from "./definition.ts";

export interface HeldWindow {
  readonly type: "hold_window";
  /** The first of these that opens is held. */
  readonly windows: readonly Window[];
  readonly holdUs: number;
}

/** In thousandths of the election timeout: within a lease, and beyond it. */
const HOLDS = [50, 200, 600, 1500];
/**
 * The share of seeds that write, in millionths. A write wakes a region, so the others only read.
 */
const WRITES_CHANCE = 500_000;

interface HoldSpec {
  readonly type: "hold_window";
  /** Each event waits for one of these. By default it waits for any three. */
  readonly windows?: readonly Window[];
}

/** `lasts` is how long it waits for a window. */
export const HOLD_WINDOW: TimedFault<HoldSpec, HeldWindow> = {
  types: ["hold_window"],
  events: { hold_window: { windows: "list", holdUs: "number" } },
  draw: ({ knobs }, random, { windows }) => ({
    type: "hold_window",
    windows: windows === undefined ? sample(random, WINDOWS, 3) : [pick(random, windows)],
    holdUs: pick(random, HOLDS) * knobs.electionMs,
  }),
  inject(world, { windows, holdUs }) {
    const known = WINDOWS.filter((window) => windows.includes(window));
    const end = on(world, STORE_STEPPED, (_, { machine, before, after, changes }) => {
      if (world.phase !== "safety") return end();
      for (const [old, replica] of changes) {
        const window = known.find(
          (one) => IS_OPEN[one](replica, after) && !(old && IS_OPEN[one](old, before)),
        );
        if (window === undefined) continue;
        const text = `${machine.name} is held at the ${window} of region ${replica.region.id}`;
        narrateNow(world, "fault", text);
        hold(world, machine, replica, holdUs);
        return end();
      }
    });
    return { end };
  },
  describe: ({ windows, holdUs }) =>
    `the next ${windows.join(" or ")} will be held ${lasting(holdUs)}`,
  needsTiming: true,
};

function hold(world: World, machine: StoreMachine, held: Replica, holdUs: number): void {
  const others = world.servers.filter((other) => other !== machine);
  clog(
    world.network,
    others.map(({ node }): Link => [node, machine.node]),
    world.timeUs + holdUs,
  );
  const key = (machine.state && pendingLockOf(held, machine.state)?.key) ?? held.region.startKey;
  const drawn = chance(seededDraws(world.decisions, "knob/aimedWrites"), WRITES_CHANCE);
  const hasWrites = settle<boolean>(world.decisions, "aimedWrites", drawn, false);
  const callsFor = (replica: Replica): readonly TikvCall[] => [
    ...readsOf(world, replica, key),
    ...(hasWrites ? writesOf(world, replica, key) : []),
  ];
  // One at a time, because some rules judge only a step with a single request.
  const count = callsFor(held).length;
  for (let i = 0; i < count; i++) {
    later(world, Math.floor((holdUs * i) / count), "aimed request", () => {
      for (const store of world.stores) {
        const replica = store.state && replicaIn(store.state, held.region.id);
        const call = replica && callsFor(replica)[(i + held.applied) % count];
        if (call !== undefined) requestDirectly(world, store, call);
      }
    });
  }
}
