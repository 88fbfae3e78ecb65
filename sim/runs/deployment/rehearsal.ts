/**
 * The phases of a deployment's run: the setup, the measured time with its faults and steps, and the
 * recovery, after which the data is checked.
 */
import { checkHistories } from "../../checkers/history.ts";
import { checkName, passed, violated } from "../../checkers/verdict.ts";
import { absentServers, type Deployment } from "../../cluster/deployment.ts";
import { EVERYBODY, setLeftOut } from "../../cluster/left-out.ts";
import { RUN_CONVERGED } from "../../cluster/phases.ts";
import { startFaults } from "../../faults/nemesis.ts";
import { isOver, pollUntil } from "../../kernel/loop.ts";
import { emit } from "../../kernel/run-state.ts";
import type { World } from "../../kernel/world.ts";
import { recover } from "../../liveness/phase.ts";
import { type Progress, runSafetyPhase } from "../safety-phase.ts";
import type { Scenario, WorkloadDriver } from "../scenario.ts";
import type { Workloads } from "../workload-clients.ts";
import { type Downtime, measured } from "./downtime.ts";
import { Meter } from "./meter.ts";
import { Overtime } from "./overtime.ts";
import { setDistances } from "./servers.ts";
import { judgeVerdicts } from "./verdict.ts";
import { setUp } from "./setup.ts";
import { judgeSteps, startSteps } from "./steps.ts";
import { skipQuietTime, watchScheduling } from "./quiet-time.ts";

export interface Rehearsal {
  readonly faults: readonly string[];
  readonly progress: Progress;
  readonly undecided: number;
  /** Undefined if the run has failed in its setup. */
  readonly downtime?: Downtime;
}

const POLL_US = 100_000;
const STALLED = checkName("progress of the operations");
const STALLED_TEXT =
  "the run is stalled: next to none of your operations got an answer, so they and the invariants have tested nothing; leave the clients some time without the faults";

/** The servers must have been started. The run is broken off at `untilUs`. */
export async function rehearse(
  world: World,
  scenario: Scenario & { readonly deployment: Deployment },
  workloads: Workloads,
  driver: WorkloadDriver | undefined,
  untilUs: number | undefined,
): Promise<Rehearsal> {
  const { deployment, livenessMs } = scenario;
  const scheduledUs = watchScheduling(world);
  // A user's own operations may depend on the time, so their run has all of it.
  const maySkip = driver === undefined;
  const rules = await setUp(world, deployment, scheduledUs, maySkip);
  if (rules !== undefined && driver !== undefined) {
    setLeftOut(world, absentServers(world));
    await driver.start(world);
    setLeftOut(world, EVERYBODY);
  }
  if (rules === undefined || isOver(world))
    return {
      faults: [],
      progress: { succeeded: 0, extended: false, stalled: false },
      undecided: 0,
    };
  if (driver === undefined) for (const client of world.clients) client.start();
  world.trace.originUs = world.timeUs;
  const meter = new Meter(world, deployment, rules);
  setDistances(world, deployment);
  const steps = startSteps(world, deployment, meter);
  const faults = startFaults(world, scenario).filter((type) => type !== "operator_step");
  const { safetyUs = Infinity } = world.decisions.schedule;
  const endUs = Math.min(world.timeUs + scenario.safetyMs * 1000, safetyUs, untilUs ?? Infinity);
  const overtime = new Overtime(world, meter, endUs);
  const skipped = maySkip
    ? skipQuietTime(world, deployment, meter, scheduledUs, () => overtime.endUs)
    : [];
  const progress = await runSafetyPhase(world, scenario, untilUs, {
    driver,
    overtime: (limitUs) => overtime.run(scenario.awaitsSteps === true, limitUs),
  });
  // Shrinking must not leave a step unfinished, or a period open, by ending the faults early.
  const isWhole = safetyUs === Infinity;
  if (!isOver(world)) meter.end(isWhole ? overtime.overdueUs : undefined);
  if (!isOver(world) && !meter.isLostForGood) {
    if (driver !== undefined) await driver.finish(livenessMs);
    else await recover(world, workloads.audit, livenessMs, absentServers(world), undefined);
    // An outage that the end of the faults has cut short lasts until its probe succeeds.
    await pollUntil(world, () => meter.waitsSinceUs.length === 0, POLL_US, livenessMs * 1000);
    if (driver === undefined) {
      await workloads.finish("afterRecovery");
      await workloads.finish("afterBalance");
      if (!isOver(world)) emit(world, RUN_CONVERGED);
      await workloads.finish("afterChecks");
    }
  }
  if (!isOver(world)) meter.judge(true);
  const undecided = isOver(world) || driver !== undefined ? 0 : checkHistories(world).undecided;
  if (!isOver(world)) judgeSteps(world, steps, deployment.bounds, isWhole);
  const downtime = { ...meter.figures, steps, skipped };
  const { start } = downtime.verdicts;
  if (!isOver(world))
    judgeVerdicts(world, isWhole ? downtime.verdicts : { start }, deployment.bounds);
  if (!isOver(world) && driver !== undefined && isWhole) {
    if (progress.stalled) violated(world, STALLED, STALLED_TEXT, {});
    else passed(world, STALLED);
  }
  measured(world).downtime = downtime;
  return { faults, progress, undecided, downtime };
}
