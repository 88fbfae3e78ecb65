/** The link to a store carries tables so slowly that a piece outlasts its timeout. */
import { pick } from "../base/random.ts";
import { FAULTS_ENDED } from "../cluster/phases.ts";
import { machineCalled } from "../cluster/targets.ts";
import { on } from "../kernel/run-state.ts";
import { limitLink, restoreLink } from "../kernel/slow-links.ts";
import { lasting, type TimedFault } from "./definition.ts";

export interface SlowLink {
  readonly type: "slow_link";
  readonly machine: string;
  readonly bytesPerSecond: number;
}

/** Simulated tables have a few kilobytes. */
const RATES: readonly number[] = [200, 1000, 10_000];

export const SLOW_LINK: TimedFault<{ readonly type: "slow_link" }, SlowLink> = {
  types: ["slow_link"],
  events: { slow_link: { machine: "text", bytesPerSecond: "number" } },
  draw: ({ stores }, random) => ({
    type: "slow_link",
    machine: pick(random, stores).name,
    bytesPerSecond: pick(random, RATES),
  }),
  inject(world, { machine, bytesPerSecond }) {
    const store = machineCalled(world, machine);
    if (store === undefined || !limitLink(world, store, Math.max(1, bytesPerSecond)))
      return undefined;
    return { end: () => restoreLink(world, store) };
  },
  describe: ({ machine, bytesPerSecond }, lastsUs) =>
    `the link to ${machine} carries ${bytesPerSecond} bytes of tables a second ${lasting(lastsUs)}`,
  install: (world) =>
    on(world, FAULTS_ENDED, () => {
      for (const store of world.stores) restoreLink(world, store);
    }),
};
