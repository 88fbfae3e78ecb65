/**
 * All placement members lose their disks, and the operator runs `recover-pd`. Stores restart
 * meanwhile, and wall clocks may go back. The new catalog must not fall behind the lost one.
 */
import { EMPTY_KEY, type Key } from "../../../engine/base/bytes.ts";
import type { Catalog } from "../../../engine/placement/index.ts";
import {
  joinPages,
  rebuildCatalog,
  type Survey,
  surveyOf,
} from "../../../engine/placement/recovery/rebuild.ts";
import { RebuiltCatalog, type StoreInventory } from "../../../engine/protocol/gen/recoverypb.ts";
import { view } from "../../../engine/store/query.ts";
import { RECORDS_START, REPLICAS_START, inventoryPage } from "../../../engine/store/inventory.ts";
import { erasedPlacement } from "../../checkers/cluster-identity.ts";
import { forgetPlacementCopies } from "../../checkers/durability/quorums.ts";
import { passed, violated } from "../../checkers/verdict.ts";
import { readClock, stepWall } from "../../clock/clock.ts";
import { orderLeader } from "../../cluster/admin.ts";
import { crash, restart, startLater } from "../../kernel/machines/process.ts";
import type { StoreMachine, World } from "../../kernel/world.ts";
import { below, between, chance, type Random } from "../../base/random.ts";
import { narrateNow } from "../../base/trace/trace.ts";
import { leaderCatalog, type Script, waitForCluster, waitMs } from "./disaster.ts";
import { groupChecker } from "../../checkers/group.ts";
import { publishedOf } from "../../checkers/published-state.ts";
import { replicaChecker } from "../../checkers/replicas.ts";
import { storeLimitDebts } from "../../checkers/scheduling.ts";
import type { FeatureLevel } from "../../../engine/base/features.ts";
import {
  type Consent,
  identityProblem,
  missingConsent,
} from "../../../engine/placement/recovery/consent.ts";

const HOUR_US = 3_600_000_000;

export function* losePlacement(world: World, random: Random): Script {
  yield* waitForCluster(world);
  yield* waitMs(between(random, 2000, 6000));
  let lost: Catalog | undefined;
  while ((lost = leaderCatalog(world)) === undefined) yield "a PD leader";
  // Without a stored timestamp, only the clocks bound the lost oracle.
  const setsClocksBack = world.stores.filter(hasVersions).length > 1 && chance(random, 600_000);
  erasedPlacement(world).cluster = lost.clusterId;
  eraseMembers(world, random);
  if (setsClocksBack) for (const { clock } of world.servers) stepWall(clock, -HOUR_US);
  const restarts = below(random, 3) * 500_000;
  for (const machine of world.stores.filter(() => chance(random, restarts)))
    restart(world, machine, "process", between(random, 1, 2_000_000));
  yield* waitMs(between(random, 500, 3000));
  const named = world.stores.slice(world.stores.length === 3 && chance(random, 300_000) ? 1 : 0);
  let inventories = yield* readStores(world, named, REPLICAS_START);
  const survey = surveyOf(inventories);
  const mistake = consentMistake(named, inventories, survey, lost.level);
  if (mistake !== undefined)
    violated(world, "disaster recovery", `recover-pd ${mistake}`, { group: 0 });
  if (!survey.isSynced) {
    const records = yield* readStores(world, named, RECORDS_START);
    inventories = inventories.map((inventory, i) => joinPages(inventory, records[i]!));
  }
  const encoded = RebuiltCatalog.encode(rebuildCatalog(inventories, survey, { id: 0, ms: 0 }));
  narrateNow(world, "cluster", "the operator runs recover-pd");
  let rebuilt: Catalog | undefined;
  while ((rebuilt = leaderCatalog(world)) === undefined || !rebuilt.bootstrapped) {
    orderLeader(world, { type: "rebuild_catalog", encoded });
    yield "recover-pd to finish";
  }
  const problem = regression(world, lost, rebuilt);
  if (problem === undefined) passed(world, "disaster recovery");
  else violated(world, "disaster recovery", `after recover-pd, ${problem}`, { group: 0 });
}

/** Consent is needed if a region has a peer on a store that was not named, and then suffices. */
function consentMistake(
  named: readonly StoreMachine[],
  inventories: readonly StoreInventory[],
  survey: Survey,
  level: FeatureLevel,
): string | undefined {
  const refusal = (consent: Consent): string | undefined =>
    identityProblem(named, inventories) ?? missingConsent(consent, inventories, survey, level);
  const despiteConsent = refusal({ allowMissingStores: true, raiseFeatureLevel: true });
  if (despiteConsent !== undefined) return `refuses despite all consent: ${despiteConsent}`;
  const unnamed = survey.regions
    .flatMap(({ peers }) => peers)
    .find(({ storeId }) => named.every(({ id }) => id !== storeId));
  return unnamed !== undefined && refusal({ raiseFeatureLevel: true }) === undefined
    ? `goes on without store ${unnamed.storeId} and without consent`
    : undefined;
}

function regression(
  world: World,
  lost: Catalog,
  { clusterId, nextId, windowEnd, safePoints }: Catalog,
): string | undefined {
  if (clusterId !== lost.clusterId) return `cluster ${lost.clusterId} has become ${clusterId}`;
  if (nextId < lost.nextId) return `the next id falls from ${lost.nextId} to ${nextId}`;
  if (windowEnd < lost.windowEnd)
    return `the oracle falls from ${lost.windowEnd} to ${windowEnd} ms`;
  const collected = replicaChecker(world).safePoint;
  return safePoints.transaction < collected
    ? `reads at ${safePoints.transaction} are allowed, but a store has collected at ${collected}`
    : undefined;
}

function eraseMembers(world: World, random: Random): void {
  narrateNow(world, "fault", "all placement members lose their disks");
  for (const machine of world.members) {
    crash(world, machine, "power");
    machine.disk.erase();
    machine.config = { ...machine.config, clusterIdSeed: machine.config.clusterIdSeed + 1n };
    startLater(world, machine, between(random, 1, 1_000_000));
  }
  forgetPlacementGroup(world);
}

/** The members that start next have another history, and get no message of the earlier one. */
export function forgetPlacementGroup(world: World): void {
  groupChecker(world).groups.delete(0);
  publishedOf(world).groups.delete(0);
  forgetPlacementCopies(world);
  // The new PD group uses the terms of the lost one again.
  storeLimitDebts(world).clear();
  const { events } = world.queue;
  for (const [i, event] of events.entries()) {
    if (event.type === "message" && world.servers[event.to]?.kind === "placement")
      events[i] = { type: "action", name: "connection reset", run: () => undefined };
  }
}

function* readStores(
  world: World,
  stores: readonly StoreMachine[],
  start: Key,
): Generator<string, StoreInventory[]> {
  const inventories: StoreInventory[] = [];
  for (const machine of stores) {
    const pages: StoreInventory[] = [];
    while (pages.at(-1)?.next !== EMPTY_KEY) {
      yield `the inventory of ${machine.name}`;
      const { state, watched, clock } = machine;
      const page =
        state &&
        inventoryPage(state, watched, readClock(clock, world.timeUs), pages.at(-1)?.next ?? start);
      if (page !== undefined) pages.push(page);
    }
    inventories.push(pages.reduce((earlier, later) => joinPages(earlier, later)));
  }
  return inventories;
}

function hasVersions({ state, watched }: StoreMachine): boolean {
  const cursor =
    state && view(state, watched).cursor("write", { lower: EMPTY_KEY, upper: EMPTY_KEY });
  cursor?.seek(EMPTY_KEY);
  return cursor?.valid === true;
}
