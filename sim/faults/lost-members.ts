/**
 * A PD member loses its disk, and is restarted with an empty one. It must not take part until the
 * operator has declared the old disk lost, which may be long before or after the restart. A
 * majority always keeps its disks.
 */
import type { StoreId } from "../../engine/base/ids.ts";
import { memberOf, type MemberPeer } from "../../engine/placement/catalog/peers.ts";
import { mayLose } from "../liveness/loss-budget.ts";
import { hasPeer } from "../liveness/members.ts";
import { crash, startLater } from "../kernel/machines/process.ts";
import type { PlacementMachine, World } from "../kernel/world.ts";
import { between, pick } from "../base/random.ts";
import { later } from "../cluster/later.ts";
import { schedule } from "../kernel/event-queue.ts";
import { withJoin } from "../kernel/machines/first-start.ts";
import { leaderOf, order } from "../cluster/admin.ts";
import type { TimedFault } from "./definition.ts";
import { groupChecker } from "../checkers/group.ts";
import { seconds } from "../base/trace/trace.ts";
import { on } from "../kernel/run-state.ts";
import { AWAITING_CONVERGENCE } from "../cluster/phases.ts";

export interface MemberWipe {
  readonly type: "wipe_member";
  readonly machine: string;
  /** When the operator declares the disk lost. */
  readonly toldUs: number;
}

export const WIPE_MEMBER: TimedFault<{ readonly type: "wipe_member" }, MemberWipe> = {
  types: ["wipe_member"],
  events: { wipe_member: { machine: "text", toldUs: "number" } },
  draw(world, random) {
    const candidates = wipeable(world);
    if (candidates.length === 0) return undefined;
    return {
      type: "wipe_member",
      machine: pick(random, candidates).name,
      toldUs: between(random, 0, 10_000_000),
    };
  },
  /** The member restarts with an empty disk after `lastsUs`. */
  inject(world, faultEvent, lastsUs) {
    const machine = wipeable(world).find(({ name }) => name === faultEvent.machine);
    if (machine === undefined || !mayLose(world, "wipe_member", machine)) return undefined;
    const leader = leaderOf(world);
    if (
      world.knobs.founders === 0 ||
      leader === undefined ||
      machine.state?.joining !== undefined
    ) {
      erase(world, machine, faultEvent, lastsUs);
      return { end: undefined };
    }
    // The operator removes the member while it runs. From now on no quorum may count on it.
    order(world, leader, { type: "remove_member", member: machine.id, running: true });
    machine.losses.push({
      timeUs: world.timeUs,
      store: 0 as StoreId,
      incarnation: machine.incarnation,
      isRemoval: true,
      why: "it was removed",
    });
    const run = (): void => {
      // The loss of the disk replaces the record of the removal.
      machine.losses.pop();
      erase(world, machine, faultEvent, lastsUs);
    };
    schedule(world.queue, world.timeUs + lastsUs, { type: "action", name: "operator", run });
    return { end: undefined };
  },
  describe: (event, lastsUs) =>
    `${event.machine} loses its disk and is started with an empty one in ${seconds(lastsUs)}; ` +
    `the operator removes the old one in ${seconds(event.toldUs)}`,
  install: (world) => on(world, AWAITING_CONVERGENCE, replaceLostMembers),
};

export const isBeingRemoved = ({ losses }: PlacementMachine): boolean =>
  losses.at(-1)?.isRemoval === true;

export function loseMemberDisk(world: World, machine: PlacementMachine): void {
  if (world.knobs.founders > 0) machine.config = withJoin(machine.config);
  crash(world, machine, "power");
  machine.disk.erase();
  const { incarnation } = machine;
  const why = "its disk was lost";
  machine.losses.push({ timeUs: world.timeUs, store: 0 as StoreId, incarnation, why });
}

function erase(
  world: World,
  machine: PlacementMachine,
  faultEvent: MemberWipe,
  lastsUs: number,
): void {
  loseMemberDisk(world, machine);
  startLater(world, machine, lastsUs);
  const declareLost = (): void => {
    if (!removeLostPeer(world, machine)) later(world, RETRY_US, "operator", declareLost);
  };
  later(world, faultEvent.toldUs, "operator", declareLost);
}

/** How long the operator waits before an order is repeated. */
const RETRY_US = 1_000_000;

const wipeable = (world: World): readonly PlacementMachine[] =>
  world.members.filter((machine) => machine.status !== "broken" && !isBeingRemoved(machine));

/**
 * Returns true if the leader no longer counts on a lost disk of `machine`. Otherwise it orders the
 * removal of the old peer, which is refused if that was active recently.
 */
function removeLostPeer(world: World, machine: PlacementMachine): boolean {
  const leader = leaderOf(world);
  const peer = leader?.state?.catalog.peers.find(({ id }) => memberOf(id) === machine.id);
  if (leader === undefined || peer === undefined) return false;
  if (peer.role === "removed" || !isLost(world, machine, peer)) return true;
  order(world, leader, { type: "remove_member", member: machine.id });
  return false;
}

/** Removes the lost peers, so that all members can rejoin. */
function replaceLostMembers(world: World): void {
  for (const machine of world.members)
    if (machine.losses.length > 0) removeLostPeer(world, machine);
}

/** Whether the peer's disk is lost. */
function isLost(world: World, machine: PlacementMachine, { id, directory }: MemberPeer): boolean {
  const seen = groupChecker(world).groups.get(0)?.members.has(id) === true;
  if (seen) return !hasPeer(world, machine, id);
  // If the member asks to join with another directory, the disk was lost before the peer started.
  return machine.state?.joining !== undefined && machine.state.directory !== directory;
}
