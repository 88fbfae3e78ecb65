/** A server is restarted with other sizes, windows and timeouts. */
import { placementConfig, storeConfig } from "../cluster/configs.ts";
import { isAlive } from "../kernel/inbox.ts";
import { crash, startLater } from "../kernel/machines/process.ts";
import type { Machine } from "../kernel/world.ts";
import { pick } from "../base/random.ts";
import { machineCalled, machinesOf, type Among } from "../cluster/targets.ts";
import type { Knobs } from "../kernel/knobs.ts";
import type { TimedFault } from "./definition.ts";
import { seconds } from "../base/trace/trace.ts";
import { drawSettings, withSettings } from "../cluster/changeable-settings.ts";

export interface Reconfiguration {
  readonly type: "reconfigure";
  readonly machine: string;
  readonly settings: Partial<Knobs>;
}

interface ReconfigureSpec {
  readonly type: "reconfigure";
  readonly of: Among;
}

export const RECONFIGURE: TimedFault<ReconfigureSpec, Reconfiguration> = {
  types: ["reconfigure"],
  events: { reconfigure: { machine: "text", settings: "any" } },
  draw(world, random, { of }) {
    const candidates = machinesOf(world, of).filter(isAlive);
    if (candidates.length === 0) return undefined;
    const settings = drawSettings(world.knobs, random);
    return { type: "reconfigure", machine: pick(random, candidates).name, settings };
  },
  inject(world, { machine: name, settings }, lastsUs) {
    const machine = machineCalled(world, name);
    if (machine === undefined || !isAlive(machine)) return undefined;
    crash(world, machine, "process");
    change(machine, withSettings(world.knobs, settings));
    startLater(world, machine, lastsUs);
    return { end: undefined };
  },
  describe(event, lastsUs) {
    const settings = Object.entries(event.settings).map(([name, value]) => `${name} ${value}`);
    return `${event.machine} is restarted in ${seconds(lastsUs)} with ${settings.join(", ")}`;
  },
};

/**
 * Gives the server the configuration of `knobs`. It keeps its identity, addresses and labels, and
 * what the whole cluster must agree on: the raw key format and the number of replicas.
 */
function change(machine: Machine, knobs: Knobs): void {
  if (machine.kind === "store") {
    const { address, statusAddress, labels, seed, region } = machine.config;
    const config = storeConfig(knobs, 0, seed);
    machine.config = {
      ...machine.config,
      ...config,
      region: { ...config.region, raw: region.raw },
      address,
      statusAddress,
      labels,
    };
  } else {
    const { members, id, seed, clusterIdSeed, maxReplicas } = machine.config;
    const config = placementConfig(knobs, members, id - 1, seed);
    machine.config = { ...machine.config, ...config, clusterIdSeed, maxReplicas };
  }
}
