/** What only a deployment has: the loss of a host or zone, and the steps of its operator. */
import { absences, retire } from "../cluster/deployment.ts";
import { machineCalled } from "../cluster/targets.ts";
import { emit, eventType, type EventType } from "../kernel/run-state.ts";
import { cut, mend } from "../network/network.ts";
import { bothWays } from "../network/topology.ts";
import { lasting, type TimedFault } from "./definition.ts";
import { holdDown } from "./held-faults.ts";

export interface TakeDown {
  readonly type: "take_down";
  /** The zones and hosts that the scenario has named; empty if it has named only servers. */
  readonly place: string;
  readonly machines: readonly string[];
  readonly power: boolean;
  readonly forever: boolean;
}

export interface OperatorStep {
  readonly type: "operator_step";
  /** The position among the scenario's steps, from 1. */
  readonly step: number;
  readonly text: string;
}

/**
 * A killed process refuses connections. A machine without power is silent, so that its callers
 * notice the loss only by their timeouts.
 */
export const TAKE_DOWN: TimedFault<never, TakeDown> = {
  types: [],
  events: { take_down: { place: "text", machines: "list", power: "flag", forever: "flag" } },
  draw: () => undefined,
  inject(world, { machines, power, forever }, lastsUs) {
    const struck = machines.flatMap((name) => machineCalled(world, name) ?? []);
    if (struck.length === 0) return undefined;
    const { network } = world;
    const everyone = Array.from({ length: network.size }, (_, node) => node);
    const links = bothWays(power ? struck.map(({ node }) => node) : [], everyone);
    cut(network, links);
    for (const machine of struck) {
      holdDown(world, machine, power ? "power" : "process", lastsUs);
      if (!forever || absences(world).get(machine) === "removed") continue;
      // Cancels the pending start.
      machine.incarnation += 1;
      retire(world, machine, "lost");
    }
    return { end: forever ? undefined : () => mend(network, links) };
  },
  describe({ place, machines, power, forever }, lastsUs) {
    const who = place === "" ? machines.join(", ") : `${place} (${machines.join(", ")})`;
    const verbs = place === "" && machines.length > 1 ? ["lose", "crash"] : ["loses", "crashes"];
    const what = power ? `${verbs[0]} power` : verbs[1];
    return `${who} ${what} ${forever ? "for good" : lasting(lastsUs)}`;
  },
};

export const STEP_DUE: EventType<[step: number]> = eventType();

/** A step is a fault event, so that schedules store it and shrinking removes it. */
export const OPERATOR_STEP: TimedFault<never, OperatorStep> = {
  types: [],
  events: { operator_step: { step: "number", text: "text" } },
  draw: () => undefined,
  inject(world, { step }) {
    emit(world, STEP_DUE, step);
    return { end: undefined };
  },
  describe: ({ text }) => `the operator begins to ${text}`,
};
