/**
 * `ctl migrate`: prints the plan that brings the database to a file's collections, and follows it.
 */
import type {
  IndexPlan,
  MigrationPlan,
} from "../../../engine/client/collections/migration-types.ts";
import { plural } from "../../backup/progress.ts";
import { CommandError, EXIT } from "../../cli/failure.ts";
import { loadCollections } from "../../collections/load.ts";
import { runMigration, withFlags } from "../../collections/migration.ts";
import { print } from "../live/output.ts";
import { type SessionFlags, targetOf, withSession } from "../live/session.ts";

interface MigrateFlags extends SessionFlags {
  readonly dryRun?: true;
  readonly staged?: true;
  readonly drop?: true;
}

const STATES: Readonly<Record<IndexPlan["state"], string>> = {
  ready: "is ready",
  missing: "is missing",
  building: "is half built",
  dropping: "is half dropped",
  marked: "is marked",
  duplicates: "has had duplicates",
  outdated: "was built by an earlier version",
  undeclared: "is not declared",
  different: "is declared differently",
};

export async function migrateFile(reference: string, flags: MigrateFlags): Promise<void> {
  const all = await loadCollections(reference);
  const { dryRun = false, staged, drop } = flags;
  const printJson = (plans: readonly MigrationPlan[], applied: boolean): void =>
    print(flags, { plans: plans.map(withFlagsIn), applied }, () => []);
  function onPlan(plans: readonly MigrationPlan[]): void {
    if (!flags.json) print({}, {}, () => plans.map(withFlagsIn).flatMap(planLines));
    const [obstacle] = plans.flatMap(({ obstacles }) => obstacles);
    if (obstacle === undefined) return;
    printJson(plans, false);
    throw new CommandError(EXIT.refused, `nothing was changed. ${withFlags(obstacle)}`);
  }
  const plans = await withSession({ ...flags, readOnly: dryRun }, (session) =>
    runMigration(targetOf(session), all, { dryRun, staged, drop, onPlan }),
  );
  printJson(plans, !dryRun);
  if (!flags.json) print({}, {}, () => [outcomeOf(plans, dryRun)]);
}

const withFlagsIn = (plan: MigrationPlan): MigrationPlan => ({
  ...plan,
  notes: plan.notes.map(withFlags),
  obstacles: plan.obstacles.map(withFlags),
});

function planLines(plan: MigrationPlan): readonly string[] {
  const { collection, version, records, oldRecords, rewrites, indexes } = plan;
  const old = `${plural(oldRecords, "record")} of earlier versions${rewrites ? ": rewrite" : ""}`;
  const details = [
    ...indexes.map(
      ({ name, state, action }) =>
        `index ${name} ${STATES[state]}${action === "none" ? "" : `: ${action}`}`,
    ),
    ...(oldRecords === 0 ? [] : [old]),
    ...plan.notes.map((text) => `note: ${text}`),
    ...plan.refused.map((text) => `afterwards: ${text}`),
    ...plan.obstacles.map((text) => `obstacle: ${text}`),
  ];
  return [
    `${collection}, version ${version}: ${plural(records, "record")}`,
    ...details.map((line) => `  ${line}`),
  ];
}

function outcomeOf(plans: readonly MigrationPlan[], dryRun: boolean): string {
  const hasWork = ({ rewrites, indexes }: MigrationPlan): boolean =>
    rewrites || indexes.some(({ action }) => action !== "none");
  if (!plans.some(hasWork)) return "nothing to do";
  return dryRun ? "nothing was changed, because of --dry-run" : "done";
}
