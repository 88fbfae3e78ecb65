/**
 * `ctl migrate`: prints the plan that brings the database to a file's collections, and follows it.
 */
import type { IndexPlan, MigrationPlan } from "../../../client/core/collections/migration-types.ts";
import { plural } from "../../common/progress.ts";
import { CommandError, EXIT } from "../../common/failure.ts";
import { loadCollections } from "../../collections/load.ts";
import { runMigration, withFlags } from "../../collections/migration.ts";
import { print } from "../live/output.ts";
import { type SessionFlags, targetOf, withSession } from "../live/session.ts";
import { demandConsent, isAtTerminal } from "../live/confirmation.ts";

interface MigrateFlags extends SessionFlags {
  readonly dryRun?: true;
  readonly staged?: true;
  readonly drop?: true;
  readonly dropFields?: true;
  readonly oldStopped?: true;
  readonly yes?: true;
}

const WOULD_FAIL = "The migration would fail because of duplicates: change or delete them.";

const STATES: Readonly<Record<IndexPlan["state"], string>> = {
  ready: "is ready",
  missing: "is missing",
  building: "is half built",
  dropping: "is half dropped",
  marked: "is marked",
  duplicates: "has had duplicates",
  outdated: "was built by an earlier version",
  changed: "has other entries than its function gives",
  undeclared: "is not declared",
  different: "is declared differently",
};

export async function migrateFile(reference: string, flags: MigrateFlags): Promise<void> {
  const all = await loadCollections(reference);
  const { dryRun = false, staged, drop, dropFields, oldStopped } = flags;
  const printJson = (plans: readonly MigrationPlan[], applied: boolean): void =>
    print(flags, { plans: plans.map(withFlagsIn), applied }, () => []);
  async function onPlan(plans: readonly MigrationPlan[]): Promise<void> {
    if (!flags.json) print({}, {}, () => plans.map(withFlagsIn).flatMap(planLines));
    const obstacles = plans.flatMap((plan) => plan.obstacles);
    if (dryRun && plans.some(({ duplicates }) => duplicates.length > 0)) obstacles.push(WOULD_FAIL);
    if (obstacles.length > 0) {
      printJson(plans, false);
      throw new CommandError(EXIT.refused, `nothing was changed. ${withFlags(obstacles[0]!)}`);
    }
    const failing = plans.flatMap(({ refused }) => refused);
    if (dryRun || flags.yes || failing.length === 0 || !isAtTerminal()) return;
    // With --json, the plan has not been printed.
    const losses = flags.json
      ? failing.join(" ").slice(0, -1)
      : "running releases may fail, as the plan says";
    await demandConsent("migrate", losses);
  }
  const plans = await withSession({ ...flags, readOnly: dryRun }, (session) =>
    runMigration(targetOf(session), all, { dryRun, staged, drop, dropFields, oldStopped, onPlan }),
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
    ...plan.duplicates.map((text) => `duplicate: ${text}`),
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
