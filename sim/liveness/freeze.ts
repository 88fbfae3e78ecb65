/**
 * Ends the faults: the servers that must recover, and the links among them, are healed. The faults
 * of the other servers become permanent. Those must not prevent the recovery of a core that has a
 * majority of every group, so some are adjusted first:
 *
 * - In each direction, a server outside the core is cut off from all of the core or from none of
 *   it. Raft guarantees nothing to a member that hears no leader while another member commits
 *   through a bridge. As an exception, PD does not hear a store that receives nothing.
 * - Disks have free space and complete their writes, however slowly. A leader on a full disk would
 *   stay the leader.
 * - Wall clocks run. A wrong rate stays wrong, because leases allow for it.
 */
import { correctWall, setDrift, thawWall } from "../clock/clock.ts";
import { HEALTHY_DISK } from "../disk/model.ts";
import { expedite, schedule } from "../kernel/event-queue.ts";
import { isAlive } from "../kernel/inbox.ts";
import { crash, pause, resume, startLater } from "../kernel/machines/process.ts";
import type { Machine, World } from "../kernel/world.ts";
import { CALM, cut, healNetwork, isStopped } from "../network/network.ts";
import type { Link } from "../network/topology.ts";
import { narrateNow } from "../base/trace/trace.ts";
import { linksOf, type LeftOut, type PermanentFault, setLeftOut } from "../cluster/left-out.ts";
import { clientState } from "../cluster/client-state.ts";
import { emit } from "../kernel/run-state.ts";
import { FAULTS_ENDED } from "../cluster/phases.ts";
import { absences } from "../cluster/deployment.ts";

/** How much slower a disk is that is chosen to stay slow. */
const SLOWDOWN = 50;

/**
 * A write's duration is drawn when it starts, and the stalls of a large batch add up to minutes.
 * On a healed disk, writes in progress end within this time: the longest single stall.
 */
const DISK_RECOVERY_US = 3_000_000;

/** The directions that are cut between the core and a server that is left out. */
interface Severed {
  readonly out: boolean;
  readonly into: boolean;
}

/** Ends all faults but those of the servers that are left out. */
export function freeze(world: World, leftOut: LeftOut): void {
  world.phase = "liveness";
  clientState(world).clientsActive = false;
  setLeftOut(world, leftOut);
  emit(world, FAULTS_ENDED);
  const links = frozenLinks(world, leftOut);
  healNetwork(world.network, CALM);
  cut(world.network, links);
  for (const machine of world.servers) {
    const permanentFault = leftOut.get(machine);
    machine.disk.straighten();
    thawWall(machine.clock, world.timeUs, false);
    if (permanentFault === undefined) recover(world, machine);
    else leave(world, machine, permanentFault);
  }
  expedite(
    world.queue,
    world.timeUs + DISK_RECOVERY_US,
    (event) => event.type === "disk" && !leftOut.has(event.machine),
  );
  for (const { guest } of world.clients) {
    if (guest === undefined) continue;
    setDrift(guest.clock, world.timeUs, 0);
    correctWall(guest.clock, world.timeUs);
  }
  schedule(world.queue, world.timeUs, { type: "action", name: "healed", run: () => undefined });
}

/** A clock keeps its time and its usual small drift. */
function recover(world: World, machine: Machine): void {
  machine.disk.become(HEALTHY_DISK);
  setDrift(machine.clock, world.timeUs, 0);
  resume(world, machine);
  if (machine.status === "down") startLater(world, machine, 100_000);
}

function leave(world: World, machine: Machine, permanentFault: PermanentFault): void {
  const { slowdown, sticking, stuckUs } = machine.disk.model;
  const slow = permanentFault === "slow disk" ? Math.max(slowdown, SLOWDOWN) : slowdown;
  machine.disk.become({ ...HEALTHY_DISK, slowdown: slow, sticking, stuckUs });
  if (permanentFault === "still") pause(machine);
  else if (permanentFault === "down" && isAlive(machine)) crash(world, machine, "process");
  // Cancels a pending restart.
  if (machine.status === "down") machine.incarnation += 1;
  // The log of a deployment has said why a server is gone.
  if (absences(world).has(machine)) return;
  narrateNow(
    world,
    "phase",
    `the final checks leave out ${machine.name}, ${stateOf(world, machine)}`,
  );
}

/**
 * The links that stay cut: those between a cut-off server and all connected servers, and the
 * existing cuts among the others. A server that is left out with intact links counts as connected,
 * and may lead PD. So it must not hear a store that the core does not hear, or it would keep
 * sending new peers there.
 */
function frozenLinks(world: World, leftOut: LeftOut): readonly Link[] {
  const { servers, network, timeUs } = world;
  const stops = (from: Machine, to: Machine): boolean =>
    isStopped(network, from.node, to.node, timeUs);
  const core = servers.filter((machine) => !leftOut.has(machine));
  const severed = new Map<Machine, Severed>();
  for (const [machine, permanentFault] of leftOut) {
    const isCutOff = permanentFault === "cut off";
    const out = isCutOff || permanentFault === "mute" || core.some((one) => stops(machine, one));
    const into = isCutOff || permanentFault === "deaf" || core.some((one) => stops(one, machine));
    if (out || into) severed.set(machine, { out, into });
  }
  const connected = servers.filter((machine) => !severed.has(machine));
  const links: Link[] = [];
  for (const [machine, { out, into }] of severed) {
    const { node } = machine;
    for (const { node: other, kind } of connected) {
      // A store that reports but hears nothing is up for the placement driver, which would send it
      // one new peer after another for ever.
      const isHalfConnected = machine.kind === "store" && kind === "placement" && into;
      if (out || isHalfConnected) links.push([node, other]);
      if (into) links.push([other, node]);
    }
  }
  for (const machine of leftOut.keys()) {
    for (const other of leftOut.keys()) {
      if (stops(machine, other)) links.push([machine.node, other.node]);
    }
  }
  return links;
}

/** Describes the machine's faults, in a clause that follows its name. */
function stateOf(world: World, machine: Machine): string {
  const { status, disk, clock } = machine;
  const { slowdown, sticking } = disk.model;
  const drift = clock.driftMillionths;
  const words = [
    status === "up" ? "" : status === "paused" ? "it is paused" : `it is ${status}`,
    linksOf(world, machine),
    slowdown > 1 ? `its disk is ${slowdown} times slower` : "",
    sticking > 0 ? "its disk is stuck now and then" : "",
    Math.abs(drift) > 100 ? `its clocks are wrong by ${drift / 10_000} %` : "",
  ].filter((word) => word !== "");
  return words.length > 0 ? `whose faults stay: ${words.join(", ")}` : "although it has no fault";
}
