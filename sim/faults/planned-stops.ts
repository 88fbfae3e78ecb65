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
import { order } from "../cluster/admin.ts";

interface PlannedStop {
  readonly type: "planned_stop";
  readonly machine: string;
}

const POLL_US = 20_000;

/** How long a server waits for each stage of its stop. */
interface StopLimits {
  readonly handoverUs: number;
  /** For the leader of PD. With 0 it does not resign. */
  readonly resignUs: number;
  readonly drainUs: number;
}

export const PRODUCTION_STOP: StopLimits = {
  handoverUs: 20_000_000,
  resignUs: 2_000_000,
  drainUs: 3_000_000,
};
/** These are shorter than in production, so that some runs reach them. */
const SHORT_STOP: StopLimits = { handoverUs: 1_500_000, resignUs: 0, drainUs: 300_000 };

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
    stopServer(world, machine, downUs, SHORT_STOP);
    return { end: undefined };
  },
  describe: (event, lastsUs) => `the operator stops ${event.machine} ${lasting(lastsUs)}`,
  // The kernel then ends a store that is still handing over.
  install: (world) => on(world, FAULTS_ENDED, () => stoppingServers(world).clear()),
};

/** Stops a running server as SIGTERM does, and starts it again after `downUs`. */
export function stopServer(
  world: World,
  machine: Machine,
  downUs: number,
  limits: StopLimits,
): void {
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
      limits.drainUs,
      () => restart(world, machine, "process", downUs),
    );
  };
  if (machine.kind !== "store") {
    const hasResigned = (): boolean => machine.state?.raft.role !== "leader";
    if (limits.resignUs === 0 || hasResigned()) return close();
    order(world, machine, { type: "transfer_leadership" });
    return waitFor(hasResigned, limits.resignUs, close);
  }
  giveStore(world, machine, { type: "drain" });
  waitFor(() => isDrained(machine.state!), limits.handoverUs, close);
}
