/** Fault events in words, for stories and for schedules. */
import { unreachable } from "../../engine/base/assert.ts";
import { describeLatency } from "../latency.ts";
import { seconds } from "../trace/trace.ts";
import type { HoldFaultEvent } from "./holds.ts";
import type { CutFaultEvent } from "./partitions.ts";
import type { FaultEvent } from "./fault-event.ts";
import type { NamedLink } from "../cluster/targets.ts";

/** What happens to whom, and for how long. */
export function wordsOf(faultEvent: FaultEvent, lastsUs: number): string {
  const lasts = `for ${seconds(lastsUs)}`;
  switch (faultEvent.type) {
    case "cut":
      return severed(faultEvent, lasts);
    case "clog":
      return `the links from ${listed(faultEvent.nodes.map(({ name }) => name))} stall`;
    case "flap": {
      const pacing = `${seconds(faultEvent.cutUs)} cut, ${seconds(faultEvent.wholeUs)} connected`;
      return `links of ${listed(faultEvent.nodes)} flap ${lasts}: ${pacing}`;
    }
    case "swizzle":
      return `the links from ${listed(faultEvent.nodes.map(({ name }) => name))} stall in turn ${lasts}`;
    case "rack": {
      const names = faultEvent.servers.map(({ machine }) => machine).join(", ");
      return `${faultEvent.rack} (${names}) loses its ${faultEvent.loses} ${lasts}`;
    }
    case "trap": {
      const skipped = faultEvent.skip === 0 ? "the first" : `${faultEvent.skip} others and a`;
      return `${faultEvent.machine} will crash during a step, after ${skipped} ${faultEvent.after}`;
    }
    case "reconfigure": {
      const settings = Object.entries(faultEvent.settings).map(
        ([name, value]) => `${name} ${value}`,
      );
      return `${faultEvent.machine} is restarted in ${seconds(lastsUs)} with ${settings.join(", ")}`;
    }
    case "hold":
      return `${heldMessages(faultEvent)} ${lasts}`;
    case "crash":
      return `${faultEvent.machine} ${faultEvent.power ? "loses power" : "crashes"} ${lasts}`;
    case "wipe":
      return `${faultEvent.machine} loses its disk and comes back empty in ${seconds(lastsUs)}`;
    case "upgrade":
      return `${faultEvent.machine} is ${faultEvent.rollback ? "rolled back" : "upgraded"} and starts in ${seconds(lastsUs)}`;
    case "wipe_member":
      return (
        `${faultEvent.machine} loses its disk and is started with an empty one in ${seconds(lastsUs)}; ` +
        `the operator removes the old one in ${seconds(faultEvent.toldUs)}`
      );
    case "log_rot": {
      const place = `${faultEvent.file} at ${faultEvent.offset}`;
      return `${faultEvent.machine}: ${place} is corrupted, and it comes back empty in ${seconds(lastsUs)}`;
    }
    case "blackout":
      return `all servers lose power ${lasts}`;
    case "pause":
      return `${faultEvent.machine} is paused ${lasts}`;
    case "pause_client":
      return `${faultEvent.client} is paused ${lasts}`;
    case "crash_client":
      return `${faultEvent.client} crashes ${faultEvent.restarts ? lasts : "permanently"}`;
    case "betray": {
      const remainingFollowers = faultEvent.friends.map(({ machine }) => machine).join(", ");
      return (
        `${faultEvent.leader} and ${faultEvent.heirs.join(", ")} are cut apart; ${remainingFollowers} will be restarted ` +
        `in ${seconds(faultEvent.waitUs)} and be cut off from it too, ${lasts}`
      );
    }
    case "transfer_placement":
      return `the operator wants ${faultEvent.member} to lead the placement driver`;
    case "transfer_region":
      return `the operator wants ${faultEvent.store} to lead region ${faultEvent.region}`;
    case "rearrange_region": {
      const { region, voters, learners } = faultEvent;
      const others = learners.length === 0 ? "" : `, learners on ${learners.join(", ")}`;
      return `the operator wants region ${region} to have voters on ${voters.join(", ")}${others}`;
    }
    case "merge_region":
      return `the operator merges region ${faultEvent.source} into region ${faultEvent.target}`;
    case "drain_store":
      return `the operator drains ${faultEvent.store} ${lasts}`;
    case "clock_drift": {
      const { machine, millionths } = faultEvent;
      const rate = `${millionths < 0 ? "slow" : "fast"} by ${Math.abs(millionths) / 10_000} %`;
      return `the clocks of ${machine} run ${rate}`;
    }
    case "clock_step":
      return `the wall clock of ${faultEvent.machine} steps by ${seconds(faultEvent.us)}`;
    case "clock_freeze":
      return `the wall clock of ${faultEvent.machine} is frozen ${lasts}`;
    case "slow_disk":
      return `the disk of ${faultEvent.machine} is ${faultEvent.times} times slower ${lasts}`;
    case "sticking_disk": {
      const stuck = `${seconds(faultEvent.stuckUs)} in ${faultEvent.percent} % of its operations`;
      return `the disk of ${faultEvent.machine} is stuck for ${stuck} ${lasts}`;
    }
    case "failing_sync":
      return `the disk of ${faultEvent.machine} fails its next sync`;
    case "failing_disk":
      return `the disk of ${faultEvent.machine} fails ${faultEvent.percent} % of its syncs ${lasts}`;
    case "refusing_disk":
      return `the disk of ${faultEvent.machine} has no room for ${faultEvent.percent} % of operations ${lasts}`;
    case "full_disk":
      return `the disk of ${faultEvent.machine} has room for ${faultEvent.roomBytes} bytes ${lasts}`;
    case "lagging_leader": {
      const { machine, stallsUs, splitKey } = faultEvent;
      const split = splitKey === "" ? "" : `, during a split at ${splitKey}`;
      return `the next log writes of ${machine} stall for ${stallsUs.map(seconds).join(", ")}${split}`;
    }
    case "overload": {
      const { users, kind, times } = faultEvent;
      const slow = times === 1 ? "" : `, on processors that are ${times} times slower`;
      return `${users} users overload the cluster with ${kind} ${lasts}${slow}`;
    }
    case "retry":
      return `the next ${faultEvent.operation} is aborted and repeated, with a replica held back ${lasts}`;
    case "slow_cpu": {
      const { machines, times, restarts } = faultEvent;
      const restart = restarts ? ", after a loss of power" : "";
      return `the processors of ${listed(machines)} are ${times} times slower ${lasts}${restart}`;
    }
    case "rot":
      return `${faultEvent.machine}: a bit of ${faultEvent.file} flips at ${faultEvent.offset}`;
    case "bad_sector":
      return `${faultEvent.machine}: the sector of ${faultEvent.file} at ${faultEvent.offset} cannot be read any more`;
    case "stray_write":
      return `${faultEvent.machine}: the next write to a table lands in ${faultEvent.file} at ${faultEvent.offset}`;
    default:
      return unreachable(faultEvent);
  }
}

/** Who does not reach whom. */
function severed({ shape, nodes, links }: CutFaultEvent, lasts: string): string {
  const [first = "", ...others] = nodes;
  const kind = kindOf(nodes);
  switch (shape) {
    case "links":
      return `${links.length} directed links are cut ${lasts}`;
    case "isolate":
      return `${first} is cut off from all other ${kind}s ${lasts}`;
    case "mute":
      return `${first} can send to no other ${kind} ${lasts}`;
    case "deaf":
      return `${first} receives from no other ${kind} ${lasts}`;
    case "halves":
      return `partition ${lasts}: ${sidesOf(nodes, links).join(" | ")}`;
    case "one_way":
      return `partition ${lasts}: ${sidesOf(nodes, links).join(" cannot send to ")}`;
    case "bridge":
      return `partition ${lasts}: ${sidesOf(others, links).join(" | ")}, and ${first} reaches both`;
    case "star":
      return `partition ${lasts}: the other ${kind}s reach only ${first}`;
    case "chain":
    case "ring":
      return `partition ${lasts}: neighbours alone reach each other in a ${shape}, ${nodes.join(" - ")}`;
    default:
      return unreachable(shape);
  }
}

/** Those that the first node can send to, with itself, and those that it cannot. */
function sidesOf(nodes: readonly string[], links: readonly NamedLink[]): readonly string[] {
  const beyond = new Set(links.filter(([from]) => from === nodes[0]).map(([, to]) => to));
  const sorted = nodes.toSorted((a, b) => (a < b ? -1 : 1));
  const near = sorted.filter((name) => !beyond.has(name));
  return [near, sorted.filter((name) => beyond.has(name))].map(listed);
}

/** What all of them are. */
function kindOf(nodes: readonly string[]): string {
  const kinds = new Set(nodes.map((name) => /^(store|pd) /.exec(name)?.[1] ?? "node"));
  if (kinds.has("node")) return "node";
  return kinds.size > 1 ? "server" : kinds.has("pd") ? "placement member" : "store";
}

function heldMessages({
  messageType,
  sender,
  millionths,
  delay,
  maxCopies,
}: HoldFaultEvent): string {
  const from = sender === undefined ? "" : ` from ${sender}`;
  const part = millionths === 1_000_000 ? "" : `${millionths / 10_000} % of `;
  const copies = maxCopies === 1 ? "" : `, up to ${maxCopies} times`;
  return `${part}messages "${messageType.trim()}"${from} are held (${describeLatency(delay)})${copies}`;
}

/** Servers by name, clients by their number. */
function listed(names: readonly string[]): string {
  const servers = names.filter((name) => name.includes(" "));
  const clients = names.length - servers.length;
  if (clients > 0) servers.push(`${clients} client${clients === 1 ? "" : "s"}`);
  return servers.join(", ");
}
