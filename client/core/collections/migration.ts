/**
 * Brings stored collections to their declarations, under traffic.
 *
 * It plans all collections before it changes one (`migration-plan.ts`). It then builds the indexes
 * of all collections, drops the undeclared ones, and rewrites old records. The order matters. Only
 * the builds can be taken back, which a failure does, so that the running release can write again.
 * A stored index that is not declared refuses the rewrites, and so does a unique one that is not
 * built. Also, only an old record shows a build that a migration changes its entries.
 *
 * It stores nothing of its own. A repeated call finds what is left to do. Concurrent calls share
 * each build (`build-lead.ts`), and drop only the very index that they have planned to drop.
 */
import type { Pair } from "../bytes.ts";
import { ClientError } from "../errors.ts";
import { expiringAt } from "../txn/internal-options.ts";
import type { Transaction } from "../txn/transaction.ts";
import type { RetryOptions, TxnClient } from "../txn/txn-client.ts";
import { inBatches, stepOptions } from "./batches.ts";
import { strippedFields } from "./changes.ts";
import { storeComparison } from "./comparison.ts";
import { dropAsPlanned } from "./drop.ts";
import { IndexWork } from "./index-work.ts";
import type { Layout } from "./layout.ts";
import { clusterOf, pause } from "./leases.ts";
import { buildIndex } from "./maintenance.ts";
import { type Planned, planMigration } from "./migration-plan.ts";
import type { IndexPlan, MigrateOptions, MigrationPlan } from "./migration-types.ts";
import { ownRecords } from "./nesting.ts";
import { putRecord } from "./records.ts";
import { newestSnapshot } from "./relied-definitions.ts";
import { knowsFunction, storedOf } from "./stored-index.ts";
import { addTo, confirmIndexes, takeBack } from "./take-back.ts";
import { internalsOf } from "./targets.ts";
import type { BuildOptions } from "./types.ts";
import { writerOf } from "./writer.ts";

/** An index gets a new id at its rebuild, and after each build that has found duplicates. */
const MAX_JOINS = 4;

/** How long a rewrite leaves the records to a concurrent one, before it catches up. */
const YIELD_MS = 500;

const HALF_REWRITTEN =
  "The indexes are built, and some records may be rewritten, so only a release with these " +
  "declarations works. Repeat the migration";

/** One index of a plan. */
interface Step extends IndexPlan {
  readonly of: Planned;
}

export async function migrateCollections(
  client: TxnClient,
  layouts: readonly Layout[],
  options: MigrateOptions = {},
): Promise<readonly MigrationPlan[]> {
  internalsOf(client);
  const all: Planned[] = [];
  for (const layout of layouts)
    all.push(await planMigration(client, layout, options, retryOf(options)));
  const plans = all.map(({ plan }) => plan);
  await options.onPlan?.(plans);
  if (options.dryRun === true) return plans;
  const obstacles = plans.flatMap((plan) => plan.obstacles);
  if (obstacles.length > 0) {
    const duplicates = plans.flatMap((plan) => plan.duplicates);
    const text = ["the migration has changed nothing.", ...obstacles, ...duplicates].join("\n");
    throw new ClientError(all.some(({ isRefused }) => isRefused) ? "refused" : "exists", text);
  }
  const steps = all.flatMap((of) => of.plan.indexes.map((index) => ({ ...index, of })));
  await buildAll(client, steps, options);
  for (const step of steps) if (step.action === "drop") await dropStored(client, step, options);
  for (const { layout, plan } of all)
    if (plan.rewrites)
      await rewriteRecords(client, layout, plan.oldRecords, options).catch((error: unknown) => {
        if (error instanceof ClientError) addTo(error, HALF_REWRITTEN);
        throw error;
      });
  return plans;
}

/** Repairs come first. They refuse no release, so a failure need not take them back. */
async function buildAll(
  client: TxnClient,
  steps: readonly Step[],
  options: MigrateOptions,
): Promise<void> {
  // Duplicates need the user's decision, and must not keep the other indexes from their repair.
  let duplicates: ClientError | undefined;
  for (const step of steps) {
    await storeComparisonOf(client, step, options);
    if (step.action !== "repair") continue;
    await build(client, step, options).catch((error: unknown) => {
      if (!(error instanceof ClientError) || error.reason !== "exists") throw error;
      if (duplicates === undefined) duplicates = error;
      else duplicates.message += `\n${error.message}`;
    });
  }
  if (duplicates !== undefined) throw duplicates;
  // A rebuild replaces an index that the running release uses, so it comes last.
  const builds = ["build", "rebuild"].flatMap((kind) =>
    steps.filter(({ action }) => action === kind),
  );
  const [indexes, earlier] = [
    builds,
    options.repairOnly === true ? [] : steps.filter(isUnconfirmed),
  ].map((some) => some.map((step) => workOf(client, step, options))) as [IndexWork[], IndexWork[]];
  try {
    for (const step of builds) {
      if (step.state === "different") await dropStored(client, step, options);
      await build(client, step, options);
    }
    await confirmIndexes([...earlier, ...indexes]);
  } catch (error) {
    if (error instanceof ClientError) await takeBack(indexes, earlier, error);
    throw error;
  }
}

/** Whether an interrupted or concurrent migration has built the index, and not confirmed it. */
function isUnconfirmed({ name, action, of }: Step): boolean {
  const stored = storedOf(of.stored, name);
  const isKept = of.layout.indexes.has(name) && (action === "none" || action === "repair");
  return isKept && stored?.state === "ready" && stored.provisional !== undefined;
}

/** Spares the processes the comparison that the plan has made. A mismatch marks the index. */
async function storeComparisonOf(
  client: TxnClient,
  { name, state, of }: Step,
  options: MigrateOptions,
): Promise<void> {
  const [index, stored] = [of.layout.indexes.get(name), storedOf(of.stored, name)];
  if (!index || !stored || options.repairOnly === true) return;
  if (state === "changed" || (state === "ready" && !knowsFunction(stored, index)))
    await storeComparison(client, index, stored, state === "ready", retryOf(options));
}

async function dropStored(client: TxnClient, step: Step, options: MigrateOptions): Promise<void> {
  const { name, of } = step;
  const collection = of.layout.title;
  options.onProgress?.({ collection, step: "drop", index: name, done: 0, total: undefined });
  const planned = storedOf(of.stored, name)?.id;
  await dropAsPlanned(workOf(client, step, options), { isPlanned: ({ id }) => id === planned });
}

/** If a concurrent call registers the index anew, this joins that build. */
async function build(
  client: TxnClient,
  planned: Step,
  { onProgress, ...options }: MigrateOptions,
): Promise<void> {
  const { layout } = planned.of;
  const step = planned.action === "repair" ? "repair" : "build";
  const of = { collection: layout.title, step, index: planned.name } as const;
  onProgress?.({ ...of, done: 0, total: undefined });
  const given: BuildOptions = {
    ...retryOf(options),
    onProgress: onProgress && (({ records, total }) => onProgress({ ...of, done: records, total })),
  };
  const isAdded = planned.action === "build" && !planned.of.dropped.includes(planned.name);
  const provisional = isAdded ? "added" : "replaced";
  const work = workOf(client, planned, options);
  for (let joins = 0; ; joins++)
    try {
      await buildIndex(client, layout.indexes.get(planned.name)!, given, provisional);
      return;
    } catch (error) {
      if (joins === MAX_JOINS || !work.isOvertaken(error)) throw error;
      if ((await work.read()).stored === undefined) throw error;
    }
}

const workOf = (client: TxnClient, { name, of }: Step, options: MigrateOptions): IndexWork =>
  new IndexWork(client, of.layout, name, options);

/** A batch writes the records that it has read, so it conflicts with a concurrent change. */
async function rewriteRecords(
  client: TxnClient,
  layout: Layout,
  total: number,
  options: MigrateOptions,
): Promise<void> {
  const { codec, title: collection } = layout;
  const step = stepOptions(options);
  /** Whether an attempt since the last commit has found old records. */
  let hasTried = false;
  const rewrite = async (t: Transaction, pairs: readonly Pair[]): Promise<number> => {
    const { parts, replaced } = writerOf(t);
    const own = await ownRecords(newestSnapshot(parts), layout, pairs, step);
    const old = own.filter(({ key, value }) => codec.isOld?.(key, value) === true);
    const put = async (record: Pair): Promise<void> => {
      const { key, value, expiresAtMs } = record;
      replaced.remember(key, record);
      const [next, given] = [codec.decode(key, value), { ...step, ...expiringAt(expiresAtMs) }];
      if (options.dropFields !== true || strippedFields(layout, record).length === 0)
        return await putRecord(t, layout, key, next, given);
      const bytes = codec.encode(key, next);
      await writerOf(t).write({ type: "put", layout, key, bytes, options: given });
    };
    hasTried ||= old.length > 0;
    await Promise.all(old.map(put));
    return old.length;
  };
  const report = (done: number): void =>
    options.onProgress?.({ collection, step: "rewrite", done, total: Math.max(done, total) });
  const indexes = [...layout.indexes.values()];
  let done = 0;
  report(done);
  for await (const count of inBatches(
    client,
    { ...layout.records },
    retryOf(options),
    rewrite,
    indexes,
  )) {
    report((done += count));
    // A concurrent call has rewritten these records first, and the next batch would lose to it too.
    if (hasTried && count === 0) await pause(await clusterOf(client, step), YIELD_MS, step);
    hasTried = false;
  }
}

const retryOf = ({ timeoutMs, signal, priority, separate }: MigrateOptions): RetryOptions => ({
  timeoutMs,
  signal,
  priority,
  separate,
  isolation: "snapshot",
});
