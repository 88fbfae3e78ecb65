/**
 * One run: the safety phase with faults and clients, then the liveness phase, in which whoever has
 * to recover must converge in bounded virtual time and is audited, then the checks of what the
 * clients saw.
 */
import { build, type Built, DEFAULT_OPTIONS, type Options } from "./build.ts";
import { withheldFaults } from "./cluster/fault-limits.ts";
import { isOver } from "./kernel/loop.ts";
import { runPart } from "./parts/part.ts";
import type { Drain, World } from "./kernel/world.ts";
import type { Scenario, WorkloadDriver } from "./runs/scenario.ts";
import { close, type Line, type Recording, traceText } from "./base/trace/trace.ts";
import { skipsOf } from "./checkers/verdict.ts";
import { watchWarnings } from "./checkers/warnings.ts";
import { drawsOf } from "./base/decisions/decisions.ts";
import { startDisaster } from "./runs/disasters/disaster.ts";
import { failStores } from "./runs/disasters/failed-stores.ts";
import { losePlacement } from "./runs/disasters/lost-placement.ts";
import { drawsRestore, startFaultsWithRestore } from "./runs/disasters/swarm-restore.ts";
import { startFaults } from "./faults/nemesis.ts";
import { drawLeftOut } from "./liveness/core.ts";
import { drawLatecomer } from "./liveness/latecomer.ts";
import { converge, recover } from "./liveness/phase.ts";
import { startLater } from "./kernel/machines/process.ts";
import { between } from "./base/random.ts";
import { type CoveragePoint, coverageOf } from "./cluster/coverage-points.ts";
import { type Novelty, noveltyOf } from "./checkers/search/novelty.ts";
import { checkInserts } from "./workloads/audit.ts";
import { hasDrawnFaults, type Progress, runSafetyPhase } from "./runs/safety-phase.ts";
import { featureUses, type FeatureUses } from "./runs/swarm-features.ts";
import { awaitBalance } from "./liveness/balance.ts";
import { startAdministrator } from "./workloads/administrator.ts";
import { startDataCentres } from "./workloads/data-centres.ts";
import { setLearnerRule } from "./workloads/learner-rule.ts";
import { awaitRelease, awaitSpaceBound } from "./liveness/leaks.ts";
import { testRecoveryTime } from "./runs/recovery-time/tests.ts";
import { AdminWorkload } from "./workloads/admin/workload.ts";
import { loseTimestamps } from "./runs/disasters/lost-timestamps.ts";
import { restoreOldCopies } from "./runs/disasters/old-copies.ts";
import type { Knobs } from "./kernel/knobs.ts";
import { EVERYBODY, hasLostMachine } from "./cluster/left-out.ts";
import { checkHistories, historyOf } from "./checkers/history.ts";
import { unavailableOf } from "./cluster/unavailable.ts";
import type { Violation } from "./kernel/violation.ts";
import { emit } from "./kernel/run-state.ts";
import { RUN_CONVERGED } from "./cluster/phases.ts";
import {
  watchWindows,
  type WindowCounts,
  windowCounts,
} from "./checkers/search/window-coverage.ts";
import { loseMachineAfterRepair, planMachineLoss, replaceMachine } from "./runs/lost-machine.ts";
import { missedPreconditions } from "./checkers/preconditions.ts";
import type { Downtime } from "./runs/deployment/downtime.ts";
import { rehearse } from "./runs/deployment/rehearsal.ts";

const PLACEMENT_DISASTERS = {
  placement: losePlacement,
  "old-copies": restoreOldCopies,
  "lost-timestamps": loseTimestamps,
};

export interface RunResult {
  readonly scenario: string;
  readonly seed: string;
  readonly violation: Violation | undefined;
  /** Why not everything has converged, where that is proved to be right. */
  readonly exemptions: readonly string[];
  readonly trace: string;
  readonly events: number;
  readonly virtualUs: number;
  readonly lines: readonly Line[];
  readonly raftLines: readonly Line[];
  readonly knobs: Knobs;
  readonly faults: readonly string[];
  readonly features: FeatureUses;
  readonly progress: Progress;
  /** By kind of operation, how often it ended in each way. */
  readonly operations: ReadonlyMap<string, { ok: number; refused: number; unknown: number }>;
  /** By check, how often it looked. */
  readonly checks: ReadonlyMap<string, number>;
  /** By `CHECK: reason`, how often a check could not judge. */
  readonly skips: ReadonlyMap<string, number>;
  /** By `FAULT: reason`, how often a fault was withheld. */
  readonly withheld: ReadonlyMap<string, number>;
  /** The preconditions that did not hold (`preconditions.ts`). */
  readonly missed: readonly string[];
  /** How often each coverage point was reached (`coverage-points.ts`). */
  readonly marks: ReadonlyMap<CoveragePoint, number>;
  readonly windows: WindowCounts;
  /** By abstract state, when the run first came to it; empty where nobody counts. */
  readonly novelty: Novelty;
  /** Keys whose history could not be decided within the budget. */
  readonly undecided: number;
  readonly recording: Recording | undefined;
  /** The time that the report calls 0. */
  readonly originUs: number;
  /** Measured only in a deployment. */
  readonly downtime?: Downtime;
}

/** Runs one seed of a scenario from beginning to end. `drain` is the host's. */
export async function runSeed(
  scenario: Scenario,
  seed: string,
  drain: Drain,
  options: Options = DEFAULT_OPTIONS,
): Promise<RunResult> {
  const driver = scenario.driver?.();
  if (driver === undefined) return runPhases(build(scenario, seed, drain, options), options);
  try {
    const built = build(scenario, seed, () => driver.drain(), { ...options, guests: driver.nodes });
    return await runPhases(built, options, driver);
  } finally {
    driver.close();
  }
}

async function runPhases(
  built: Built,
  options: Options,
  driver?: WorkloadDriver,
): Promise<RunResult> {
  const { world, scenario } = built;
  if (scenario.part !== undefined) {
    const succeeded = await runPart(world, scenario.part, options.untilUs);
    return resultOf(built, options, [], { succeeded, extended: false, stalled: false }, 0);
  }
  const { deployment } = scenario;
  if (deployment !== undefined) {
    startServers(world);
    const deployed = { ...scenario, deployment };
    const { faults, progress, undecided, downtime } = await rehearse(
      world,
      deployed,
      built,
      driver,
      options.untilUs,
    );
    return {
      ...resultOf(built, options, faults, progress, undecided),
      ...(downtime && { downtime }),
    };
  }
  watchWindows(world);
  // The log of faults lacks disasters, and the suspensions of idle servers under a user's program.
  if (scenario.faults.length === 0 && (driver ?? scenario.disaster) === undefined)
    watchWarnings(world);
  startServers(world);
  if (driver !== undefined) await driver.start(world);
  const restores = drawsRestore(world, scenario);
  const faults = restores ? startFaultsWithRestore(world, scenario) : startFaults(world, scenario);
  if (scenario.scheduling === "administrator") startAdministrator(world);
  const admin =
    scenario.scheduling === "checked-administrator" ? new AdminWorkload(world) : undefined;
  if (scenario.hasLearners === true) setLearnerRule(world);
  if (scenario.scheduling === "data-centres") startDataCentres(world);
  if (driver === undefined) for (const client of world.clients) client.start();
  const { disaster } = scenario;
  const finishRecovery =
    disaster &&
    startDisaster(world, (random) =>
      disaster === "stores"
        ? failStores(world, random, built.inserts)
        : PLACEMENT_DISASTERS[disaster](world, random),
    );
  // The recovery from a disaster assumes that the rest of the cluster stays.
  const mayLoseMachine =
    scenario.faults.length > 0 &&
    hasDrawnFaults(world, scenario) &&
    (driver ?? disaster) === undefined &&
    !restores;
  const finishLoss = mayLoseMachine ? planMachineLoss(world, scenario.safetyMs * 1000) : undefined;
  const progress = await runSafetyPhase(world, scenario, options.untilUs, { driver });
  if (!isOver(world)) await finishLoss?.();
  if (!isOver(world))
    await loseMachineAfterRepair(world, finishLoss !== undefined, scenario.livenessMs);
  if (!isOver(world) && finishRecovery !== undefined) await finishRecovery(scenario.livenessMs);
  if (!isOver(world) && driver !== undefined) {
    await driver.finish(scenario.livenessMs);
    world.phase = "over";
  }
  if (!isOver(world)) {
    // A scripted scenario gets only the faults that it lists.
    const isScripted = scenario.faultRules !== undefined || disaster !== undefined;
    const leftOut = isScripted ? EVERYBODY : drawLeftOut(world);
    const latecomer = isScripted ? undefined : drawLatecomer(world, leftOut);
    await recover(world, built.audit, scenario.livenessMs, leftOut, latecomer);
  }
  const recoveredUs = world.timeUs;
  await built.finish("afterRecovery");
  if (!isOver(world)) await replaceMachine(world, scenario.livenessMs);

  // Waiting for the schedulers to rest would cost more than a short run itself.
  if (!isOver(world) && world.knobs.balances && scenario.length !== "short") {
    await awaitBalance(world, scenario.livenessMs);
    if (!isOver(world)) admin?.finish();
  }
  await built.finish("afterBalance");
  // The final checks read the data of leaders, and PD may have begun to transfer one meanwhile.
  if (!isOver(world) && world.timeUs > recoveredUs)
    await converge(world, scenario.livenessMs, "the workloads had finished");
  options.onChecks?.();
  let undecided = 0;
  if (!isOver(world)) checkInserts(world, built.audit, built.inserts);
  if (!isOver(world)) emit(world, RUN_CONVERGED);
  await built.finish("afterChecks");
  if (!isOver(world)) undecided = checkHistories(world).undecided;
  if (!isOver(world)) await awaitRelease(world);
  if (!isOver(world)) await awaitSpaceBound(world);
  if (!isOver(world)) await testRecoveryTime(world, scenario);
  return resultOf(built, options, faults, progress, undecided);
}

/** Ends the run. */
function resultOf(
  built: Built,
  options: Options,
  faults: readonly string[],
  progress: Progress,
  undecided: number,
): RunResult {
  const { world, scenario } = built;
  world.phase = "over";
  const { violation } = world.checks;
  const exemptions = [...unavailableOf(world).exemptions.values()];
  const { check = "nothing", text = "" } = violation ?? {};
  close(world.trace, [check, text, exemptions, undecided], `verdict: ${check} is violated`);
  options.inspect?.(world);
  return {
    scenario: scenario.name,
    seed: world.seed,
    violation,
    exemptions,
    trace: traceText(world.trace),
    events: world.events,
    virtualUs: world.timeUs,
    lines: world.trace.lines,
    raftLines: world.trace.raftLines,
    knobs: world.knobs,
    faults:
      hasLostMachine(world) && !faults.includes("lose_machine")
        ? [...faults, "lose_machine"]
        : faults,
    features: featureUses(world, scenario, built.features),
    progress,
    operations: historyOf(world).counts,
    checks: world.checks.counts,
    skips: skipsOf(world),
    withheld: withheldFaults(world),
    missed: [...missedPreconditions(world)],
    marks: coverageOf(world),
    windows: windowCounts(world),
    novelty: noveltyOf(world),
    undecided,
    recording: world.trace.recording,
    originUs: world.trace.originUs,
  };
}

/** Starts them one after another, within a fifth of a second. */
export function startServers(world: World, servers: World["servers"] = world.servers): void {
  for (const machine of servers) {
    const random = drawsOf(world.decisions, `start/${machine.name}`);
    startLater(world, machine, between(random, 0, 200_000));
  }
}
