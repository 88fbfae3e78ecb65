/**
 * The operator puts directories back to older copies: first those of all placement members, then
 * that of one store. No id or timestamp may be issued twice (`published/allocators.ts`), PD's safe
 * point must return to the stores', and the store must be refused until it is replaced.
 */
import { storeById } from "../../../engine/placement/catalog/stores.ts";
import { isJoined } from "../../../engine/store/query.ts";
import { forgetStates, replicaChecker } from "../../checkers/replicas.ts";
import { passed } from "../../checkers/verdict.ts";
import type { SimulatedDisk } from "../../disk/disk.ts";
import { keepsQuorums } from "../../liveness/loss-budget.ts";
import { crash, loseDisk, restart, startLater } from "../../kernel/machines/process.ts";
import type { Machine, World } from "../../kernel/world.ts";
import { between, pick, type Random } from "../../base/random.ts";
import { narrateNow } from "../../base/trace/trace.ts";
import { leaderCatalog, type Script, waitForCluster, waitMs, wronglyAdmitted } from "./disaster.ts";
import { forgetPlacementGroup } from "./lost-placement.ts";
import { Ticket } from "../../../engine/base/ids.ts";
import { AllocIDRequest, RequestHeader } from "../../../engine/protocol/gen/pdpb.ts";
import { givePlacement } from "../../kernel/inbox.ts";
import { leaderOf, orderLeader } from "../../cluster/admin.ts";
import { expectedFailures } from "../../checkers/failures.ts";
import { groupChecker } from "../../checkers/group.ts";
import { precondition } from "../../checkers/preconditions.ts";

export function* restoreOldCopies(world: World, random: Random): Script {
  yield* waitForCluster(world);
  yield* restorePlacement(world, random);
  yield* restoreStore(world, random);
}

function* restorePlacement(world: World, random: Random): Script {
  yield* waitMs(between(random, 500, 2000));
  const copies = world.members.map(copyOf);
  restartMembers(world, random);
  yield* allocateIds(world, between(random, 5000, 7000));
  // The wait was cut short, so the clocks may not have passed the last timestamp yet.
  const isInTime = world.phase === "safety";
  if (!precondition(world, "old copies", "the run lasts until the restore", isInTime)) return;
  restoreMembers(world, copies, random);
  yield* allocateIds(world, 3000);
  while ((leaderCatalog(world)?.safePoints.transaction ?? -1n) < replicaChecker(world).safePoint)
    yield "PD's safe point to reach the one at which a store has collected";
  passed(world, "disaster recovery");
}

/** A new leader reserves ids that earlier copies know nothing of. */
export function restartMembers(world: World, random: Random): void {
  for (const machine of world.members)
    restart(world, machine, "process", between(random, 1, 200_000));
}

export function restoreMembers(
  world: World,
  copies: readonly SimulatedDisk[],
  random: Random,
): void {
  for (const [i, machine] of world.members.entries()) restore(world, machine, copies[i]!, random);
  forgetPlacementGroup(world);
}

/** Asks for an id at every step, so also before the first store has reported to a new leader. */
export function* allocateIds(world: World, ms: number): Script {
  for (const awaited of waitMs(ms)) {
    if (world.phase !== "safety") return;
    const leader = leaderOf(world);
    const clusterId = leaderCatalog(world)?.clusterId;
    if (leader !== undefined && clusterId !== undefined) {
      const request = AllocIDRequest.make({ header: RequestHeader.make({ clusterId }), count: 1 });
      const ticket = Ticket(leader.nextTicket++);
      givePlacement(world, leader, {
        type: "request",
        ticket,
        call: { method: "AllocID", request },
      });
    }
    yield awaited;
  }
}

function* restoreStore(world: World, random: Random): Script {
  // An idle store writes nothing, and so loses nothing.
  const busy = world.stores.filter(({ state }) => (state?.replicas.byId.size ?? 0) > 0);
  if (busy.length === 0) return;
  const machine = pick(random, busy);
  while (machine.state === undefined) yield `${machine.name} to run`;
  const { id } = machine;
  const copy = copyOf(machine);
  const copied = machine.state.pd.marks.last?.windowEnd ?? 0;
  const recorded = (): number =>
    storeById(leaderCatalog(world)?.stores ?? [], id)?.directoryMark ?? 0;
  while (recorded() <= copied || !keepsQuorums(world, new Set([machine]))) {
    if (world.phase !== "safety") return;
    yield `PD to record a later mark of ${machine.name}`;
  }
  restore(world, machine, copy, random);
  forgetPromises(world, machine);
  const { ignored } = world.checks;
  world.checks.ignored = new Set([...ignored, ...PROGRESS_CHECKS]);
  const { starts } = machine;
  while (machine.starts < starts + 2) {
    if (machine.state !== undefined && isJoined(machine.state))
      wronglyAdmitted(world, machine, "has registered with an older copy of its directory");
    yield `PD to refuse ${machine.name}`;
  }
  passed(world, "disaster recovery");
  loseDisk(world, machine, "its directory was an older copy");
  startLater(world, machine, between(random, 1, 1_000_000));
  while (storeById(leaderCatalog(world)?.stores ?? [], id)?.physicallyDestroyed !== true) {
    orderLeader(world, { type: "set_store_state", store: id, state: "offline", destroyed: true });
    yield `PD to remove store ${id}`;
  }
  yield* waitMs(1000);
  world.checks.ignored = ignored;
}

/**
 * Checks that assume that a leader's match index never falls. They are off while the old copy runs.
 */
const PROGRESS_CHECKS = ["Raft progress", "redundant work", "stalled work"] as const;

/** What a volume snapshot holds. */
export function copyOf({ disk }: Machine): SimulatedDisk {
  const copy = disk.clone();
  copy.crash("process", () => 0.5);
  return copy;
}

function restore(world: World, machine: Machine, copy: SimulatedDisk, random: Random): void {
  narrateNow(world, "fault", `${machine.name} is restored from an older copy`);
  expectedFailures(world).hasOldCopy = true;
  crash(world, machine, "process");
  machine.disk.restore(copy);
  startLater(world, machine, between(random, 1, 1_000_000));
}

/** The checkers would otherwise report what the restore has undone. */
function forgetPromises(world: World, machine: Machine): void {
  forgetStates(world, machine.name);
  for (const { members } of groupChecker(world).groups.values()) {
    for (const [peer, member] of members) if (member.machine === machine) members.delete(peer);
  }
}
