/**
 * A leader's disk lags behind its followers': its next log writes stall, while the followers
 * commit and apply without it. A region may be split during the first stall, so that the leader is
 * the last to learn that it has lost a part of its range.
 */
import type { Key } from "../../engine/base/bytes.ts";
import type { LogStalls } from "../kernel/world.ts";
import { between, chance, pick } from "../base/random.ts";
import { ledBy, splitIfLeader, storedKey } from "../cluster/splits.ts";
import { machineCalled } from "../cluster/targets.ts";
import type { TimedFault } from "./definition.ts";
import { leaderOf } from "../cluster/admin.ts";
import { clientState } from "../cluster/client-state.ts";
import { seconds } from "../base/trace/trace.ts";
import { on } from "../kernel/run-state.ts";
import { FAULTS_ENDED } from "../cluster/phases.ts";

export interface LaggingLeader {
  readonly type: "lagging_leader";
  readonly machine: string;
  /** Added to its next log writes, one each. */
  readonly stallsUs: readonly number[];
  /** Empty if no region is split. */
  readonly splitKey: string;
}

export const LAGGING_LEADER: TimedFault<{ readonly type: "lagging_leader" }, LaggingLeader> = {
  types: ["lagging_leader"],
  events: { lagging_leader: { machine: "text", stallsUs: "list", splitKey: "text" } },
  draw(world, random) {
    const { electionMs } = world.knobs;
    // A leader keeps its lease through a stall that is shorter than the election timeout.
    const slow = (): number => between(random, 50, 950) * electionMs;
    const hanging = (): number => between(random, 1000, 4000) * electionMs;
    const stallsUs = pick(random, [[slow], [slow, slow, slow], [hanging], [slow, hanging]]).map(
      (draw) => draw(),
    );
    const { stores } = world;
    const { splitKeys } = clientState(world);
    const isPlacement = chance(random, 300_000);
    const splitKey = !isPlacement && chance(random, 500_000) ? splitKeys?.draw(random) : undefined;
    const leaders = stores.filter(
      (store) => ledBy(store, splitKey && storedKey(world, splitKey)) !== undefined,
    );
    const machine = isPlacement || leaders.length === 0 ? leaderOf(world) : pick(random, leaders);
    if (machine === undefined) return undefined;
    const key = machine.kind === "store" ? (splitKey ?? "") : "";
    return { type: "lagging_leader", machine: machine.name, stallsUs, splitKey: key };
  },
  inject(world, fault) {
    const machine = machineCalled(world, fault.machine);
    if (machine === undefined) return undefined;
    const splits =
      machine.kind === "store" && fault.splitKey !== "" && clientState(world).splitKeys;
    const stalls: LogStalls = {
      stallsUs: [...fault.stallsUs],
      onFirst: splits ? () => splitIfLeader(world, machine, fault.splitKey as Key) : undefined,
    };
    machine.logStalls = stalls;
    return {
      end() {
        if (machine.logStalls === stalls) machine.logStalls = undefined;
      },
    };
  },
  describe({ machine, stallsUs, splitKey }) {
    const split = splitKey === "" ? "" : `, during a split at ${splitKey}`;
    return `the next log writes of ${machine} stall for ${stallsUs.map(seconds).join(", ")}${split}`;
  },
  needsTiming: true,
  install: (world) =>
    on(world, FAULTS_ENDED, () => {
      for (const machine of world.servers) machine.logStalls = undefined;
    }),
};
