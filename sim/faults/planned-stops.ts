/**
 * An operator restarts a server as `server/node/` stops it. A store first hands over its leaders.
 * The server then refuses new connections, and answers the calls that it has read.
 */
import { isDrained } from "../../engine/store/index.ts";
import { pick } from "../base/random.ts";
import { later } from "../cluster/later.ts";
import { FAULTS_ENDED } from "../cluster/phases.ts";
import { serverOf } from "../cluster/service/server.ts";
import { machineCalled } from "../cluster/targets.ts";
import { stoppingServers } from "../kernel/connections.ts";
import { giveStore } from "../kernel/inbox.ts";
import { restart } from "../kernel/machines/process.ts";
import { serviceOf } from "../kernel/request-path.ts";
import { on } from "../kernel/run-state.ts";
import type { Machine, World } from "../kernel/world.ts";
import { lasting, type TimedFault } from "./definition.ts";

interface PlannedStop {
  readonly type: "planned_stop";
  readonly machine: string;
}

const POLL_US = 20_000;
/** Both are shorter than in production, so that some runs reach them. */
const HANDOVER_US = 1_500_000;
const DRAIN_US = 300_000;

export const PLANNED_STOP: TimedFault<{ readonly type: "planned_stop" }, PlannedStop> = {
  types: ["planned_stop"],
  events: { planned_stop: { machine: "text" } },
  draw: ({ servers, stores }, random) => ({
    type: "planned_stop",
    machine: pick(random, [...servers, ...stores]).name,
  }),
  inject(world, event, downUs) {
    const machine = machineCalled(world, event.machine);
    if (machine?.status !== "up") return undefined;
    if (stoppingServers(world).get(machine)?.incarnation === machine.incarnation) return undefined;
    stop(world, machine, downUs);
    return { end: undefined };
  },
  describe: (event, lastsUs) => `the operator stops ${event.machine} ${lasting(lastsUs)}`,
  // The kernel then ends a store that is still handing over.
  install: (world) => on(world, FAULTS_ENDED, () => stoppingServers(world).clear()),
};

function stop(world: World, machine: Machine, downUs: number): void {
  const stopping = { incarnation: machine.incarnation, isListening: true };
  stoppingServers(world).set(machine, stopping);
  const waitFor = (isDone: () => boolean, leftUs: number, then: () => void): void =>
    later(world, POLL_US, "planned_stop", () => {
      if (machine.incarnation !== stopping.incarnation) return;
      if (machine.status === "up" && (leftUs <= 0 || isDone())) then();
      else waitFor(isDone, leftUs - POLL_US, then);
    });
  const close = (): void => {
    stopping.isListening = false;
    if (serviceOf(world).path !== undefined) serverOf(world, machine).drain();
    waitFor(
      () => machine.serving.size === 0,
      DRAIN_US,
      () => restart(world, machine, "process", downUs),
    );
  };
  if (machine.kind !== "store") return close();
  giveStore(world, machine, { type: "drain" });
  waitFor(() => isDrained(machine.state!), HANDOVER_US, close);
}
