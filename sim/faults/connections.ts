/**
 * A server's connections break, and for a while new ones fail, or reach another server of its kind
 * as with an outdated DNS record. Raft is not affected, because its preamble names the receiver.
 */
import { chance, pick } from "../base/random.ts";
import { FAULTS_ENDED } from "../cluster/phases.ts";
import { machineCalled } from "../cluster/targets.ts";
import { wrongAddresses } from "../kernel/connections.ts";
import { on } from "../kernel/run-state.ts";
import { lasting, type TimedFault } from "./definition.ts";

export interface WrongAddress {
  readonly type: "wrong_address";
  readonly machine: string;
  /** Without it a connect fails before a byte is sent. */
  readonly to?: string;
}

export const WRONG_ADDRESS: TimedFault<{ readonly type: "wrong_address" }, WrongAddress> = {
  types: ["wrong_address"],
  events: { wrong_address: { machine: "text", to: "optional text" } },
  draw({ servers }, random) {
    const named = pick(random, servers);
    const others = servers.filter((one) => one.kind === named.kind && one !== named);
    const isTaken = others.length > 0 && chance(random, 600_000);
    const to = isTaken && { to: pick(random, others).name };
    return { type: "wrong_address", machine: named.name, ...to };
  },
  inject(world, event) {
    const addresses = wrongAddresses(world);
    const named = machineCalled(world, event.machine);
    const to = event.to === undefined ? "nowhere" : machineCalled(world, event.to);
    if (named === undefined || addresses.has(named)) return undefined;
    if (to !== "nowhere" && to?.kind !== named.kind) return undefined;
    addresses.set(named, to);
    return { end: () => void addresses.delete(named) };
  },
  describe: ({ machine, to }, lastsUs) =>
    `connections to ${machine} ${to === undefined ? "are refused" : `reach ${to}`} ${lasting(lastsUs)}`,
  install: (world) => on(world, FAULTS_ENDED, () => wrongAddresses(world).clear()),
};
