/**
 * Brings stored collections to their declarations, under traffic.
 *
 * It plans all collections before it changes one (`migration-plan.ts`). In each, it then drops
 * indexes, builds them, and rewrites old records. The order matters: a stored index that is not
 * declared refuses the rewrites, and so does a unique one that is not built. Also, only an old
 * record shows a build that a migration changes its entries.
 *
 * It stores nothing of its own. A repeated call finds what is left to do.
 */
import type { Pair } from "../bytes.ts";
import { ClientError } from "../errors.ts";
import { expiringAt } from "../txn/internal-options.ts";
import type { Transaction } from "../txn/transaction.ts";
import type { RetryOptions, TxnClient } from "../txn/txn-client.ts";
import { inBatches, stepOptions } from "./batches.ts";
import type { Layout } from "./layout.ts";
import { buildIndex, dropIndex } from "./maintenance.ts";
import { planMigration } from "./migration-plan.ts";
import type { IndexPlan, MigrateOptions, MigrationPlan } from "./migration-types.ts";
import { ownRecords } from "./nesting.ts";
import { putRecord } from "./records.ts";
import { newestSnapshot } from "./relied-definitions.ts";
import { internalsOf } from "./targets.ts";
import { writerOf } from "./writer.ts";

export async function migrateCollections(
  client: TxnClient,
  layouts: readonly Layout[],
  options: MigrateOptions = {},
): Promise<readonly MigrationPlan[]> {
  internalsOf(client);
  const plans: MigrationPlan[] = [];
  for (const layout of layouts)
    plans.push(await planMigration(client, layout, options, retryOf(options)));
  options.onPlan?.(plans);
  if (options.dryRun === true) return plans;
  const obstacles = plans.flatMap((plan) => plan.obstacles);
  if (obstacles.length > 0)
    throw new ClientError(
      "refused",
      ["the migration has changed nothing.", ...obstacles].join("\n"),
    );
  // Duplicates need the user's decision, and must not keep the other indexes from their repair.
  const duplicates: ClientError[] = [];
  for (const [i, layout] of layouts.entries()) {
    const plan = plans[i]!;
    const before = duplicates.length;
    for (const index of plan.indexes) await dropIfPlanned(client, layout, index, options);
    for (const index of plan.indexes)
      await buildIfPlanned(client, layout, index, options).catch((error: unknown) => {
        if (!(error instanceof ClientError) || error.reason !== "exists") throw error;
        duplicates.push(error);
      });
    if (plan.rewrites && duplicates.length === before)
      await rewriteRecords(client, layout, plan.oldRecords, options);
  }
  const [first, ...others] = duplicates;
  if (first === undefined) return plans;
  for (const { message } of others) first.message += `\n${message}`;
  throw first;
}

async function dropIfPlanned(
  client: TxnClient,
  layout: Layout,
  { name, state, action }: IndexPlan,
  options: MigrateOptions,
): Promise<void> {
  if (action !== "drop" && !(action === "rebuild" && state === "different")) return;
  const collection = layout.title;
  options.onProgress?.({ collection, step: "drop", index: name, done: 0, total: undefined });
  await dropIndex(client, layout, name, retryOf(options));
}

async function buildIfPlanned(
  client: TxnClient,
  layout: Layout,
  { name, action }: IndexPlan,
  { onProgress, ...options }: MigrateOptions,
): Promise<void> {
  if (action === "none" || action === "drop") return;
  const step = action === "repair" ? "repair" : "build";
  const of = { collection: layout.title, step, index: name } as const;
  onProgress?.({ ...of, done: 0, total: undefined });
  await buildIndex(client, layout.indexes.get(name)!, {
    ...retryOf(options),
    onProgress: onProgress && (({ records, total }) => onProgress({ ...of, done: records, total })),
  });
}

/** A batch writes the records that it has read, so it conflicts with a concurrent change. */
async function rewriteRecords(
  client: TxnClient,
  layout: Layout,
  total: number,
  options: MigrateOptions,
): Promise<void> {
  const { codec, title: collection } = layout;
  const step = stepOptions(options);
  const rewrite = async (t: Transaction, pairs: readonly Pair[]): Promise<number> => {
    const { parts, replaced } = writerOf(t);
    const own = await ownRecords(newestSnapshot(parts), layout, pairs, step);
    const old = own.filter(({ key, value }) => codec.isOld?.(key, value) === true);
    const put = async (record: Pair): Promise<void> => {
      const { key, value, expiresAtMs } = record;
      replaced.remember(key, record);
      await putRecord(t, layout, key, codec.decode(key, value), {
        ...step,
        ...expiringAt(expiresAtMs),
      });
    };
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
  ))
    report((done += count));
}

const retryOf = ({ timeoutMs, signal, priority, separate }: MigrateOptions): RetryOptions => ({
  timeoutMs,
  signal,
  priority,
  separate,
  isolation: "snapshot",
});
