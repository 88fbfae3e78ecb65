/**
 * A store loses its disk permanently: whoever ran it puts an empty one in, and what starts is a new
 * store at a new address. Its replicas are gone; the placement driver has to make others in their
 * place. Within the damage budget each region keeps a majority of whole copies without it; beyond,
 * data may be lost, and the run must then be able to say which (`exemptions/exemption.ts`).
 */
import { loseDisk, startLater } from "../kernel/machines/process.ts";
import type { World } from "../kernel/world.ts";
import { pick } from "../base/random.ts";
import { storeCalled } from "../cluster/targets.ts";
import { mayLose } from "../liveness/loss-budget.ts";
import type { InjectedFault, TimedFault } from "./definition.ts";
import { seconds } from "../base/trace/trace.ts";

export interface Wipe {
  readonly type: "wipe";
  readonly machine: string;
  /** Ignores the damage budget, so data may be lost. */
  readonly regardless: boolean;
}

interface WipeSpec {
  readonly type: "wipe";
  readonly regardless: boolean;
}

export const WIPE: TimedFault<WipeSpec, Wipe> = {
  types: ["wipe"],
  events: { wipe: { machine: "text", regardless: "flag" } },
  draw: (world, random, { regardless }) => ({
    type: "wipe",
    machine: pick(random, world.stores).name,
    regardless,
  }),
  inject: wipe,
  describe: (event, lastsUs) =>
    `${event.machine} loses its disk and comes back empty in ${seconds(lastsUs)}`,
  isMild: () => true,
};

/** Destroys the store's disk. The store starts again, empty, after `lastsUs`. */
export function wipe(world: World, faultEvent: Wipe, lastsUs: number): InjectedFault | undefined {
  const machine = storeCalled(world, faultEvent.machine);
  if (machine === undefined || machine.status === "broken") return undefined;
  if (!faultEvent.regardless && !mayLose(world, "wipe", machine)) return undefined;
  loseDisk(world, machine);
  startLater(world, machine, lastsUs);
  return { end: undefined };
}
