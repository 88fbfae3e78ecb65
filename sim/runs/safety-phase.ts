/**
 * Runs clients and faults for the scenario's time. A run is *stalled* if almost no operation
 * succeeds, so that its checks have little to judge. To avoid that, faults are suspended until
 * clients make progress: in an extension of any stalled run, and throughout a run with `bursts`.
 *
 * A stall does not shield the engine from second faults: the burst in which it begins runs to its
 * end, and `lose_in_transition` is never suspended for it. Suspended faults count as withheld.
 */
import { isDrawn, seededDraws, settle } from "../base/decisions/decisions.ts";
import type { World } from "../kernel/world.ts";
import { chance, pick } from "../base/random.ts";
import type { Scenario, WorkloadDriver } from "./scenario.ts";
import { narrateNow } from "../base/trace/trace.ts";
import { runUntil } from "../kernel/loop.ts";
import { faultLimits } from "../cluster/fault-limits.ts";
import { historyOf } from "../checkers/history.ts";
import { clientState } from "../cluster/client-state.ts";
import { type FaultCount, faultCounts, heldUntilUs, judgeFaults } from "./scripted-faults.ts";

export interface Progress {
  /** Operations on data that succeeded before the faults ended. */
  readonly succeeded: number;
  readonly extended: boolean;
  readonly stalled: boolean;
  /** For each object among the `faults` of a scenario file. */
  readonly faultCounts?: readonly FaultCount[];
}

const SECOND_US = 1_000_000;
const MIN_OPERATIONS = 20;
/** In a shorter run, the start of the cluster and one fault can take all the time. */
const MIN_JUDGED_MS = 10_000;
/** A seed has bursts of one of these lengths. The last outlasts PD's timeout for a down store. */
const BURSTS_MS: readonly number[] = [2000, 3000, 5000, 10_000];
/** Faults are suspended after a burst with fewer successes, until there are so many more. */
const OPERATIONS_PER_BURST = 8;
const MILD_FAULTS_US = 5 * SECOND_US;
/** Longer than the longest lock TTL of the workloads. */
const MAX_EXTENSION_US = 30 * SECOND_US;
const POLL_US = 100_000;
/** The setting in which a schedule records how much later (or earlier) the phase ended. */
const EXTENSION = "extensionUs";

/** What a kind of scenario adds to the phase. */
export interface PhaseOptions {
  readonly driver?: WorkloadDriver | undefined;
  /** Runs on after the scenario's time, at most until `limitUs`. */
  readonly overtime?: (limitUs: number) => Promise<void>;
}

/** Ends the whole run at `untilUs` if that comes first. */
export async function runSafetyPhase(
  world: World,
  scenario: Scenario,
  untilUs: number = Infinity,
  { driver, overtime }: PhaseOptions = {},
): Promise<Progress> {
  const { decisions } = world;
  const endUs =
    world.timeUs + scenario.safetyMs * 1000 + settle<number>(decisions, EXTENSION, 0, 0);
  const limitUs = Math.min(decisions.schedule.safetyUs ?? Infinity, untilUs);
  const wanted = wantedOperations(world, scenario);
  const { skippedUs } = clientState(world);
  const isAdaptive = wanted > 0 && hasDrawnFaults(world, scenario);
  if (isAdaptive) await runAdaptively(world, scenario, wanted, endUs, limitUs);
  else await runUntil(world, Math.min(endUs, limitUs));
  // A fault that has waited for its target ends later than planned.
  while (isRunning(world, limitUs) && world.timeUs < heldUntilUs(world))
    await runUntil(world, Math.min(heldUntilUs(world), limitUs));
  const isMoved = world.timeUs > endUs || (world.timeUs < endUs && isRunning(world, limitUs));
  if (isMoved && decisions.decisionLog !== undefined)
    decisions.decisionLog.settings[EXTENSION] = world.timeUs - endUs;
  const extended = isAdaptive && world.timeUs > endUs;
  if (isRunning(world, limitUs)) await overtime?.(limitUs);
  const { succeeded } = historyOf(world);
  // No client runs in the time that a deployment skips.
  const ranMs = scenario.safetyMs - (clientState(world).skippedUs - skippedUs) / 1000;
  const isSlow = succeeded < Math.min(wanted, Math.floor(ranMs / scenario.workload.thinkMs / 10));
  const stalled = isRunning(world, limitUs) && (driver?.isStalled() ?? isSlow);
  if (isRunning(world, limitUs)) judgeFaults(world);
  // After a failure, the faults that are still to come have not missed.
  const counts = isRunning(world, limitUs) ? faultCounts(world, world.timeUs) : [];
  if (world.timeUs >= untilUs) world.phase = "over";
  return { succeeded, extended, stalled, ...(counts.length > 0 && { faultCounts: counts }) };
}

async function runAdaptively(
  world: World,
  scenario: Scenario,
  wanted: number,
  endUs: number,
  limitUs: number,
): Promise<void> {
  const history = historyOf(world);
  const { bursts, hasFixedDuration = false } = scenario;
  const earliestUs = endUs - scenario.safetyMs * 500;
  const goesOn = (): boolean => {
    if (!isRunning(world, limitUs)) return false;
    if (hasFixedDuration) return world.timeUs < endUs;
    if (world.timeUs < faultLimits(world).quietUntilUs) return true;
    if (history.succeeded < wanted) return world.timeUs < endUs + MAX_EXTENSION_US;
    return world.timeUs < (world.events < (bursts?.maxEvents ?? Infinity) ? endUs : earliestUs);
  };
  /** Runs for `us`, or until `goal` operations have succeeded. */
  const run = async (us: number, goal: number = Infinity): Promise<void> => {
    const toUs = Math.min(world.timeUs + us, limitUs);
    while (goesOn() && world.timeUs < toUs && history.succeeded < goal) {
      await runUntil(
        world,
        Math.min(world.timeUs + POLL_US, toUs, world.timeUs < endUs ? endUs : Infinity),
      );
    }
  };
  const random = seededDraws(world.decisions, "bursts");
  const burstUs = pick(random, bursts?.lengthsMs ?? BURSTS_MS) * 1000;
  const perBurst = bursts?.operations ?? OPERATIONS_PER_BURST;
  if (bursts === undefined) await run(endUs - world.timeUs);
  // Most seeds let the cluster start and get data first. The others have faults during bootstrap.
  for (let suspends = bursts === undefined || chance(random, 700_000); goesOn();) {
    if (suspends) {
      const goal = history.succeeded + perBurst;
      narrateNow(world, "phase", "faults are suspended until operations succeed");
      faultLimits(world).allowedFaults = "mild";
      await run(bursts?.lengthsMs === undefined ? MILD_FAULTS_US : burstUs, goal);
      faultLimits(world).allowedFaults = "none";
      await run(Infinity, goal);
      faultLimits(world).allowedFaults = "all";
      if (goesOn()) narrateNow(world, "phase", "faults resume");
    }
    const before = history.succeeded;
    await run(world.timeUs < endUs ? burstUs : SECOND_US);
    suspends = history.succeeded < before + perBurst;
  }
}

const isRunning = (world: World, limitUs: number): boolean =>
  world.checks.violation === undefined && world.phase === "safety" && world.timeUs < limitUs;

/** For slow clients, a tenth of what one of them starts. 0 if the operations are not drawn. */
function wantedOperations(
  { decisions, clients }: World,
  { safetyMs, workload, driver, length }: Scenario,
): number {
  if (
    (safetyMs < MIN_JUDGED_MS && length === undefined) ||
    driver !== undefined ||
    clients.length === 0 ||
    !isDrawn(decisions, "operation")
  )
    return 0;
  return Math.min(MIN_OPERATIONS, Math.floor(safetyMs / workload.thinkMs / 10));
}

/** The faults of a script, a user's file or a schedule are never suspended. */
export const hasDrawnFaults = ({ decisions }: World, { digest, faultRules }: Scenario): boolean =>
  digest === undefined && faultRules === undefined && isDrawn(decisions, "fault");
