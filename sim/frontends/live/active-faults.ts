/** Derives fault intervals and the active faults from a list of user actions. */
import type { TimelineFault } from "../../runs/timeline/timeline.ts";
import type { NamedLink } from "../../cluster/targets.ts";
import { type UserAction, describeUserAction, isOperation } from "./user-action.ts";
import type { Action } from "./play.ts";

/** The active faults of one machine. */
export interface NodeFaults {
  /** 0 where its clocks run right. */
  readonly millionths: number;
  readonly frozen: boolean;
  /** 1 at its usual speed. */
  readonly slowdown: number;
  readonly full: boolean;
}

export interface ActiveFaults {
  /** `from>to`, by names. */
  readonly cuts: ReadonlySet<string>;
  readonly machines: ReadonlyMap<string, NodeFaults>;
}

export const NO_NODE_FAULTS: NodeFaults = {
  millionths: 0,
  frozen: false,
  slowdown: 1,
  full: false,
};

export const linkName = ([from, to]: NamedLink): string => `${from}>${to}`;

/** What is broken once all of `actions` up to `timeUs` were done. */
export function activeFaultsAt(actions: readonly Action[], timeUs: number): ActiveFaults {
  const cuts = new Set<string>();
  const machines = new Map<string, NodeFaults>();
  for (const { atUs, deed: userAction } of actions) {
    if (atUs > timeUs) break;
    if (userAction.type === "heal") {
      cuts.clear();
      machines.clear();
    } else if (userAction.type === "cut") {
      for (const link of userAction.links) cuts.add(linkName(link));
    } else if (userAction.type === "mend") {
      for (const link of userAction.links) cuts.delete(linkName(link));
    } else if ("machine" in userAction) {
      const change = changeOf(userAction);
      const now = machines.get(userAction.machine) ?? NO_NODE_FAULTS;
      if (change !== undefined) machines.set(userAction.machine, { ...now, ...change });
    }
  }
  return { cuts, machines };
}

function changeOf(userAction: UserAction): Partial<NodeFaults> | undefined {
  switch (userAction.type) {
    case "clock_drift":
      return { millionths: userAction.millionths };
    case "clock_freeze":
      return { frozen: true };
    case "clock_thaw":
      return { frozen: false };
    case "slow_disk":
      return { slowdown: userAction.times };
    case "full_disk":
      return { full: true };
    case "mend_disk":
      return { slowdown: 1, full: false };
    default:
      return undefined;
  }
}

/** Which action ends which faults. */
const ENDS: Readonly<Partial<Record<UserAction["type"], readonly UserAction["type"][]>>> = {
  start: ["crash"],
  crash: ["pause"],
  resume: ["pause"],
  clock_drift: ["clock_drift"],
  clock_thaw: ["clock_freeze"],
  slow_disk: ["slow_disk"],
  mend_disk: ["slow_disk", "full_disk"],
};

/** Actions that start no fault. */
const MENDING: readonly UserAction["type"][] = [
  "start",
  "resume",
  "mend",
  "clock_thaw",
  "mend_disk",
  "heal",
];

type FaultSpan = Omit<TimelineFault, "nodes">;

/** Fault intervals for the timeline. */
export function faultsAfter(actions: readonly Action[]): FaultSpan[] {
  const marks: { mark: FaultSpan; deed: UserAction; cut: Set<string> }[] = [];
  const end = (one: (typeof marks)[number], atUs: number): void => {
    if (one.mark.endUs === Infinity) one.mark = { ...one.mark, endUs: atUs };
  };
  for (const { atUs, deed: userAction } of actions) {
    for (const one of marks) {
      if (userAction.type === "heal") {
        end(one, atUs);
      } else if (userAction.type === "mend") {
        for (const link of userAction.links) one.cut.delete(linkName(link));
        if (one.deed.type === "cut" && one.cut.size === 0) end(one, atUs);
      } else if ("machine" in userAction && "machine" in one.deed) {
        const same = userAction.machine === one.deed.machine;
        if (same && ENDS[userAction.type]?.includes(one.deed.type) === true) end(one, atUs);
      }
    }
    if (isOperation(userAction) || MENDING.includes(userAction.type) || isUsual(userAction))
      continue;
    const momentary = userAction.type === "clock_step" || userAction.type === "failing_sync";
    const endUs = momentary ? atUs : Infinity;
    const links = userAction.type === "cut" ? userAction.links : [];
    const mark = {
      type: userAction.type,
      timeUs: atUs,
      endUs,
      text: describeUserAction(userAction),
    };
    marks.push({ mark, deed: userAction, cut: new Set(links.map(linkName)) });
  }
  return marks.map(({ mark }) => mark);
}

const isUsual = (userAction: UserAction): boolean =>
  (userAction.type === "clock_drift" && userAction.millionths === 0) ||
  (userAction.type === "slow_disk" && userAction.times === 1);
