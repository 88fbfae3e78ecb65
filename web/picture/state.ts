/** A server's state at a given time. */
import {
  type Timeline,
  type MemberRole,
  ROLES,
  type Status,
  STATUSES,
} from "../../sim/runs/timeline/timeline.ts";
import { firstAt } from "../../sim/runs/timeline/table.ts";

export interface Member {
  readonly group: number;
  readonly role: MemberRole;
  readonly term: number;
  readonly commit: number;
  readonly applied: number;
  readonly lease: boolean;
}

export interface ServerState {
  readonly status: Status;
  /** How far its wall clock is ahead; negative where it is behind. */
  readonly offsetUs: number;
  /** By group; of a process that is paused or has ended, as they were then. */
  readonly members: readonly Member[];
}

export function serverAt(timeline: Timeline, node: number, timeUs: number): ServerState {
  const { statuses, clocks, states } = timeline;
  const last = (times: readonly number[], nodes: readonly number[]): number => {
    for (let row = firstAt(times, timeUs + 1) - 1; row >= 0; row--) {
      if (nodes[row] === node) return row;
    }
    return -1;
  };
  const status = STATUSES[statuses.status[last(statuses.timeUs, statuses.node)] ?? 2] ?? "down";
  const members = new Map<number, Member>();
  for (let row = firstAt(states.timeUs, timeUs + 1) - 1; row >= 0; row--) {
    const group = states.group[row] as number;
    if (states.node[row] !== node || members.has(group)) continue;
    members.set(group, {
      group,
      role: ROLES[states.role[row] as number] ?? "gone",
      term: states.term[row] as number,
      commit: states.commit[row] as number,
      applied: states.applied[row] as number,
      // A lease runs out while its holder stands still.
      lease: status === "up" && states.lease[row] === 1,
    });
  }
  const present = [...members.values()].filter(({ role }) => role !== "gone");
  return {
    status,
    offsetUs: clocks.offsetUs[last(clocks.timeUs, clocks.node)] ?? 0,
    members: present.sort((a, b) => a.group - b.group),
  };
}
