/**
 * Restores all placement members from older copies beside a swarm's other faults. No check is
 * relaxed, so the restore happens only where PD promises to lose nothing that matters: the copies
 * lack only ids, timestamps and region records, and the clocks have passed what was issued.
 */
import type { Catalog } from "../../../engine/placement/catalog/catalog.ts";
import { readClock, stepWall } from "../../clock/clock.ts";
import { seededDraws, settle } from "../../base/decisions/decisions.ts";
import { startFaults } from "../../faults/nemesis.ts";
import type { World } from "../../kernel/world.ts";
import { between, chance, type Random } from "../../base/random.ts";
import type { Scenario } from "../scenario.ts";
import { leaderCatalog, type Script, startDisaster, waitForCluster, waitMs } from "./disaster.ts";
import { allocateIds, copyOf, restartMembers, restoreMembers } from "./old-copies.ts";
import { leaderOf } from "../../cluster/admin.ts";
import type { Fault } from "../../faults/fault-event.ts";

const SETTING = "restoresPlacement";
/** The chance that a run restores PD, unless the run is short. It is in millionths. */
const CHANCE = 400_000;
/** The rate of ids up to which `docs/operate/recovery.md` promises that none is repeated. */
const PROMISED_IDS_PER_MS = 10;

/** Faults that set clocks back, or destroy data on the assumption that other members have it. */
const EXCLUDED: ReadonlySet<Fault["type"]> = new Set([
  "clock_step",
  "clock_freeze",
  "wipe",
  "log_rot",
  "lose_server",
  "lose_in_transition",
]);

export function drawsRestore({ decisions }: World, scenario: Scenario): boolean {
  if (scenario.restoresPlacement !== true || scenario.length === "short") return false;
  // A test or a user's file may have added clients that depend on what a restore forgets.
  const { workload, driver } = scenario;
  if (driver !== undefined || workload.collectors || workload.recorded || workload.bank)
    return false;
  const drawn = chance(seededDraws(decisions, `knob/${SETTING}`), CHANCE);
  return settle(decisions, SETTING, drawn, false);
}

/** Returns the names of the seed's faults. */
export function startFaultsWithRestore(world: World, scenario: Scenario): readonly string[] {
  const faults = scenario.faults.filter(({ type }) => !EXCLUDED.has(type));
  const names = startFaults(world, { ...scenario, faults });
  const random = seededDraws(world.decisions, "restore placement");
  startDisaster(world, () => untilFaultsEnd(world, restoreOnce(world, random)));
  return [...names, "restore_placement"];
}

function* untilFaultsEnd(world: World, script: Script): Script {
  for (const awaited of script) {
    yield awaited;
    if (world.phase !== "safety") return;
  }
}

function* restoreOnce(world: World, random: Random): Script {
  yield* waitForCluster(world);
  for (;;) {
    yield* waitMs(between(random, 50, 1500));
    const copied = yield* newestCatalog(world);
    const copies = world.members.map(copyOf);
    restartMembers(world, random);
    yield* newestCatalog(world);
    yield* allocateIds(world, between(random, 200, 2000));
    const lost = yield* newestCatalog(world);
    if (unrecoverableState(lost) !== unrecoverableState(copied)) continue;
    advanceClocks(world, copied, lost);
    restoreMembers(world, copies, random);
    return yield* allocateIds(world, 5000);
  }
}

/** Waits for a catalog that includes everything that any member has applied. */
function* newestCatalog(world: World): Generator<string, Catalog> {
  for (;;) {
    const catalog = leaderCatalog(world);
    const term = leaderOf(world)?.state?.raft.term ?? 0;
    const isNewest = world.members.every(({ state }) => (state?.raft.term ?? Infinity) <= term);
    if (catalog !== undefined && isNewest) return catalog;
    yield "a PD leader, and all members to run";
  }
}

/** What only the operator could repeat after a restore, in a form that can be compared. */
function unrecoverableState(catalog: Catalog): string {
  const stores = catalog.stores.map((store) => ({ ...store, directoryMark: 0, startTimestamp: 0 }));
  return JSON.stringify(
    { ...catalog, nextId: 0, windowEnd: 0, regions: 0, stores },
    (_, value: unknown) => {
      if (typeof value === "bigint") return String(value);
      return value instanceof Map || value instanceof Set ? [...value] : value;
    },
  );
}

/** A real restore takes longer than the seconds by which leader changes put the oracle ahead. */
function advanceClocks(world: World, copied: Catalog, lost: Catalog): void {
  const idsMs = Math.ceil((lost.nextId - copied.nextId) / PROMISED_IDS_PER_MS);
  const untilMs = Math.max(lost.windowEnd, copied.windowEnd + idsMs);
  for (const { clock } of world.members)
    stepWall(clock, Math.max(0, untilMs - readClock(clock, world.timeUs).wallMs) * 1000);
}
