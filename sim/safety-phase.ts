/**
 * Runs clients and faults for the scenario's time. A run is *stalled* if almost no operation
 * succeeded by then, so that its checks have little to judge. Such a run keeps all its faults and
 * is extended: in each round no new fault starts until clients make progress, then the faults
 * resume.
 */
import { isDrawn } from "./decisions/decisions.ts";
import { replaysFirstRelease, settle } from "./knobs.ts";
import type { World } from "./model.ts";
import type { Scenario } from "./scenario.ts";
import { narrate } from "./trace/trace.ts";
import { runUntil } from "./world.ts";

export interface Progress {
  /** Operations on data that succeeded before the faults ended. */
  readonly succeeded: number;
  readonly extended: boolean;
  readonly stalled: boolean;
}

const MIN_OPERATIONS = 50;
/** In a shorter run, the start of the cluster and one fault can take all the time. */
const MIN_JUDGED_MS = 10_000;
const ROUNDS = 3;
/** Longer than the longest lock TTL of the workloads. */
const MAX_SUSPENSION_US = 30_000_000;
const FAULTS_US = 4_000_000;
const POLL_US = 100_000;
/** The setting in which a schedule records the extension. */
const EXTENSION = "extensionUs";

/** Ends the run at `untilUs` if that comes first. */
export async function runSafetyPhase(
  world: World,
  scenario: Scenario,
  untilUs: number = Infinity,
): Promise<Progress> {
  const { decisions, checks } = world;
  const recordedUs = settle<number>(decisions, EXTENSION, 0, 0);
  const endUs = world.timeUs + scenario.safetyMs * 1000 + recordedUs;
  const limitUs = Math.min(decisions.schedule.safetyUs ?? Infinity, untilUs);
  const isRunning = (): boolean =>
    checks.violation === undefined && world.phase === "safety" && world.timeUs < limitUs;
  const runFor = (us: number): Promise<void> =>
    runUntil(world, Math.min(world.timeUs + us, limitUs));
  await runFor(endUs - world.timeUs);

  const wanted = wantedOperations(world, scenario);
  const isStalled = (): boolean => isRunning() && checks.history.succeeded < wanted;
  const extended = isStalled() && isExtensible(world, scenario);
  for (let round = 0; extended && round < ROUNDS && isRunning(); round++) {
    const before = checks.history.succeeded;
    const deadlineUs = world.timeUs + MAX_SUSPENSION_US;
    narrate(
      world.trace,
      world.timeUs,
      "phase",
      `${before} operations succeeded so far; no new faults until more do`,
    );
    world.faultsSuspended = true;
    while (isRunning() && world.timeUs < deadlineUs && checks.history.succeeded < before + wanted)
      await runFor(POLL_US);
    world.faultsSuspended = false;
    if (!isRunning() || checks.history.succeeded === before) break;
    narrate(world.trace, world.timeUs, "phase", "faults resume");
    await runFor(FAULTS_US);
  }
  if (extended && decisions.decisionLog !== undefined)
    decisions.decisionLog.settings[EXTENSION] = world.timeUs - endUs;
  const progress = { succeeded: checks.history.succeeded, extended, stalled: isStalled() };
  if (world.timeUs >= untilUs) world.phase = "over";
  return progress;
}

/** For slow clients, a tenth of what one of them starts. 0 if the operations are not drawn. */
function wantedOperations(
  { decisions, clients }: World,
  { safetyMs, workload, driver }: Scenario,
): number {
  if (
    safetyMs < MIN_JUDGED_MS ||
    driver !== undefined ||
    clients.length === 0 ||
    !isDrawn(decisions, "operation")
  )
    return 0;
  return Math.min(MIN_OPERATIONS, Math.floor(safetyMs / workload.thinkMs / 10));
}

/** A duration or a list of faults that the user chose is kept. */
const isExtensible = ({ decisions, knobs }: World, scenario: Scenario): boolean =>
  scenario.hasFixedDuration !== true &&
  scenario.digest === undefined &&
  scenario.faultRules === undefined &&
  isDrawn(decisions, "fault") &&
  !replaysFirstRelease(knobs);
