/** Says why a region that does not satisfy its rules is not being repaired. */
import type { CallContext } from "../answer.ts";
import type { RegionInfo } from "../catalog/registry.ts";
import { leaderObstacle, placementObstacle } from "../schedule/checkers/unrepaired.ts";
import { fitRegion, isSatisfied } from "../schedule/cluster/fit.ts";
import { viewOf } from "../schedule/cluster/view.ts";
import type { Settings } from "../policy/settings.ts";
import { runningOperator } from "../schedule/operators/controller.ts";
import { describeStep } from "../schedule/operators/operator.ts";
import { matchesCheck, type RegionCheck } from "./region-queries.ts";

/** An operator's step that takes longer is named. */
const SLOW_STEP_MS = 10_000;

/** The first check that a region matches decides which setting its repair needs. */
const SWITCHES = [
  ["extra-peer", "enable-remove-extra-replica"],
  ["offline-peer", "enable-replace-offline-replica"],
  ["down-peer", "enable-remove-down-replica"],
  ["miss-peer", "enable-make-up-replica"],
] as const satisfies readonly (readonly [RegionCheck, keyof Settings])[];

/** The setting that stops all repairs, or those of regions that match `check`. */
export function blockingSetting(settings: Settings, check?: RegionCheck): string | undefined {
  if (settings["halt-scheduling"]) return "halt-scheduling is true";
  if (settings["replica-schedule-limit"] === 0) return "replica-schedule-limit is 0";
  const name = SWITCHES.find(([one]) => one === check)?.[1];
  return name === undefined || settings[name] ? undefined : `${name} is false`;
}

/** The setting that stops the next step of the region's repair. */
export const settingAgainst = (context: CallContext, info: RegionInfo): string | undefined =>
  blockingSetting(
    viewOf(context).settings,
    SWITCHES.find(([check]) => matchesCheck(context, info, check))?.[0],
  );

/** Undefined while an operator makes progress, or if the region only waits for its turn. */
export function repairObstacle(context: CallContext, info: RegionInfo): string | undefined {
  const running = runningOperator(context, info.region.id);
  if (running !== undefined) {
    const step = running.plan.steps[running.current];
    const isSlow = context.now.monotonicMs - running.sinceMs >= SLOW_STEP_MS;
    return isSlow && step !== undefined
      ? `its operator waits at "${describeStep(step)}"`
      : undefined;
  }
  const view = viewOf(context);
  const setting = settingAgainst(context, info);
  if (setting !== undefined) return setting;
  const health = view.stores.get(info.leader?.storeId ?? 0)?.health;
  if (health !== "up" && health !== "offline") return "no leader reports for it";
  const fit = fitRegion(view, info);
  const mustHandOver = isSatisfied(fit) || fit.orphans.some(({ id }) => id === info.leader?.id);
  const obstacle =
    placementObstacle(context, info, fit) ??
    (mustHandOver ? leaderObstacle(context, info) : undefined);
  if (obstacle !== undefined || !isSatisfied(fit)) return obstacle;
  return view.settings["enable-location-replacement"]
    ? undefined
    : "enable-location-replacement is false";
}
