/** Reads what is to be done to a run: `crash store 1`, `cut store 1 > store 2`. */
import { bothWays } from "../../network/topology.ts";
import type { UserAction, Operation } from "../live/user-action.ts";
import { readUserAction } from "../live/read-user-action.ts";

export const ORDERS = `crash|power|start NAME     a process ends, loses power, starts
pause|resume NAME          pauses or resumes a process
cut|mend A > B, A <> B     a link, one way or both: "cut store 1 <> store 2"
drift NAME PERCENT         its clocks are too fast, or (negative) too slow
shift NAME MS              its wall clock steps
freeze|thaw NAME           freezes or resumes its wall clock
slow NAME TIMES            its disk is so many times slower
fill|failsync|repair NAME  its disk is full, fails at the next sync, is repaired
heal                       every fault ends
`;

/** The action that the words say; a text says what is wrong with them. Clients have only links. */
export function readOrder(
  words: string,
  servers: readonly string[],
  clients: readonly string[],
): Exclude<UserAction, Operation> | string {
  const [verb = "", ...rest] = words.trim().split(/\s+/);
  const value = valueOf(verb, rest.join(" "));
  if (value === undefined) return `unknown action "${verb}"`;
  const userAction = readUserAction(value);
  if (typeof userAction === "string") return userAction;
  if ("machine" in userAction && !servers.includes(userAction.machine)) {
    return `no server "${userAction.machine}": ${servers.join(", ")}`;
  }
  const [from, to] = ("links" in userAction ? userAction.links[0] : undefined) ?? [];
  if (from !== undefined && from === to) return `${from} has no link to itself`;
  const nodes = [...servers, ...clients];
  const unknown = [from, to].find((name) => name !== undefined && !nodes.includes(name));
  if (unknown !== undefined) return `no node "${unknown}": ${nodes.join(", ")}`;
  return userAction as Exclude<UserAction, Operation>;
}

function valueOf(verb: string, rest: string): unknown {
  const [, machine = "", number = ""] = /^(.*?)\s+(-?[0-9.]+)$/.exec(rest) ?? [];
  switch (verb) {
    case "crash":
    case "power":
      return { type: "crash", machine: rest, power: verb === "power" };
    case "start":
    case "pause":
    case "resume":
      return { type: verb, machine: rest };
    case "cut":
    case "mend":
      return { type: verb, links: linksOf(rest) };
    case "drift":
      return { type: "clock_drift", machine, millionths: Math.round(Number(number) * 10_000) };
    case "shift":
      return { type: "clock_step", machine, us: Math.round(Number(number) * 1000) };
    case "freeze":
    case "thaw":
      return { type: `clock_${verb}`, machine: rest };
    case "slow":
      return { type: "slow_disk", machine, times: Number(number) };
    case "fill":
      return { type: "full_disk", machine: rest };
    case "failsync":
      return { type: "failing_sync", machine: rest };
    case "repair":
      return { type: "mend_disk", machine: rest };
    case "heal":
      return { type: "heal" };
    default:
      return undefined;
  }
}

function linksOf(text: string): readonly (readonly [string, string])[] {
  const [, from = "", sign = "", to = ""] = /^(.+?)\s*(<>|>)\s*(.+)$/.exec(text) ?? [];
  if (sign === "") return [["", ""]];
  return sign === "<>" ? bothWays([from], [to]) : [[from, to]];
}
