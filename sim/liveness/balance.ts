/** Once faults and clients have stopped, scheduling must come to rest, with the stores balanced. */
import * as idMap from "../../engine/base/id-map.ts";
import { storePolicy } from "../../engine/placement/policy/policy.ts";
import { passed, violated } from "../checkers/verdict.ts";
import { hostOf } from "../cluster/configs.ts";
import type { StoreMachine, World } from "../kernel/world.ts";
import { isOver, runUntil } from "../kernel/loop.ts";
import { converge } from "./phase.ts";
import { hasLostOldStore, isUpgrading } from "../checkers/feature-level.ts";
import { replicasOf } from "../cluster/replicas.ts";
import { leaderOf } from "../cluster/admin.ts";
import { leftOutOf } from "../cluster/left-out.ts";
import { unavailableOf } from "../cluster/unavailable.ts";
import { precondition } from "../checkers/preconditions.ts";

/** Longer than any pause of a scheduler, and than flow statistics last. */
const QUIET_US = 10_000_000;
/** Counted from the last progress, because the time for all moves grows with the regions. */
const WITHIN_US = 180_000_000;
/** The schedulers leave stores alone whose scores differ by at most this share. */
const TOLERANCE = 0.02;

export async function awaitBalance(world: World, livenessMs: number): Promise<void> {
  const isHealed = leftOutOf(world).size === 0 && unavailableOf(world).exemptions.size === 0;
  if (!precondition(world, "balance", "all servers and regions are healed", isHealed)) return;
  // The schedulers do not run before the last node is upgraded.
  const isUpgraded = !isUpgrading(world) && !hasLostOldStore(world);
  if (!precondition(world, "balance", "the upgrade has finished", isUpgraded)) return;
  let progress: BalanceProgress | undefined;
  let totals: unknown;
  for (let quietSinceUs = world.timeUs; world.timeUs - quietSinceUs < QUIET_US;) {
    await runUntil(world, world.timeUs + 1_000_000);
    if (isOver(world)) return;
    const scheduling = leaderOf(world)?.state?.leadership?.scheduling;
    if (scheduling?.running.size !== 0 || scheduling.totals !== totals) quietSinceUs = world.timeUs;
    if (hasBusyStore(world)) quietSinceUs = world.timeUs;
    totals = scheduling?.totals;
    progress = progressAt(
      progress,
      world.timeUs,
      world.stores.flatMap((store) => [replicasOf(store).length, led(store).length]),
    );
    if (quietSinceUs > progress.deadlineUs)
      return violated(
        world,
        "balance",
        `an idle cluster still runs operators or reports an overload after ${WITHIN_US / 1e6} s without progress`,
        {},
      );
  }
  await converge(world, livenessMs, "scheduling came to rest");
  const stores = comparableStores(world);
  if (stores.length < 2 || world.checks.violation !== undefined) return;
  const problem = imbalance(world, stores);
  if (problem === undefined) passed(world, "balance");
  else violated(world, "balance", problem, {});
}

export interface BalanceProgress {
  /** The least sum of squares of the stores' counts so far. A move towards balance lowers it. */
  readonly least: number;
  readonly deadlineUs: number;
}

/** Only a new minimum moves the deadline, so moves back and forth do not. */
export function progressAt(
  before: BalanceProgress | undefined,
  timeUs: number,
  counts: readonly number[],
): BalanceProgress {
  const sum = counts.reduce((total, count) => total + count * count, 0);
  return before !== undefined && sum >= before.least
    ? before
    : { least: sum, deadlineUs: timeUs + WITHIN_US };
}

export const isUneven = (more: number, fewer: number): boolean =>
  more > fewer + 1 && more * (1 - TOLERANCE) > fewer;

const led = (store: StoreMachine): ReturnType<typeof replicasOf> =>
  replicasOf(store).filter(({ raft }) => raft.role === "leader");

/** Balancing pauses for some time after an overload. */
function hasBusyStore(world: World): boolean {
  const contacts = leaderOf(world)?.state?.leadership?.lastContact ?? idMap.empty();
  return world.stores.some(({ id }) => idMap.get(contacts, id)?.stats?.isBusy === true);
}

/** The stores without weights or evictions. None where placement rules or lost data decide. */
function comparableStores(world: World): readonly StoreMachine[] {
  const state = leaderOf(world)?.state;
  if (state === undefined || state.catalog.policy.rules.rules.length > 1) return [];
  if (unavailableOf(world).exemptions.size > 0) return [];
  return world.stores.filter(({ id, state: own }) => {
    const { leaderWeight, regionWeight, evictLeader } = storePolicy(state.catalog.policy, id);
    const isUp = state.leadership?.scheduling.view?.stores.get(id)?.health === "up";
    return (
      isUp &&
      leaderWeight === 1 &&
      regionWeight === 1 &&
      !evictLeader &&
      own?.load.health.slowScore === 1
    );
  });
}

/** Judged from the stores' own replicas. */
function imbalance(world: World, stores: readonly StoreMachine[]): string | undefined {
  // A region with a peer on a lost store is not moved.
  const isWhole = (store: StoreMachine): boolean =>
    replicasOf(store).every(({ region }) =>
      region.peers.every(({ storeId }) => world.stores.some(({ id }) => id === storeId)),
    );
  for (const from of stores) {
    for (const to of stores) {
      const canTransfer = led(from).some(({ region }) =>
        region.peers.some(({ storeId }) => storeId === to.id),
      );
      if (canTransfer && isUneven(led(from).length, led(to).length))
        return `${from.name} leads ${led(from).length} regions, ${to.name} ${led(to).length}`;
      const [more, fewer] = [replicasOf(from).length, replicasOf(to).length];
      const { knobs } = world;
      const canMove =
        knobs.hosts === 0
          ? !knobs.spreadsReplicas
          : hostOf(knobs, from.node) === hostOf(knobs, to.node);
      if (canMove && isWhole(from) && isUneven(more, fewer))
        return `${from.name} has ${more} replicas, ${to.name} ${fewer}`;
    }
  }
  return undefined;
}
