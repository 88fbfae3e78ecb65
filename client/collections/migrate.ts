/** Brings the database to a program's collections. */
import { listOf, misuse } from "../core/arguments.ts";
import type { Layout } from "../core/collections/layout.ts";
import { migrateCollections } from "../core/collections/migration.ts";
import type { MigrateOptions, MigrationPlan } from "../core/collections/migration-types.ts";
import { ClientError } from "../core/errors.ts";
import { type OptionRules, rule } from "../core/options.ts";
import type { TxnClient } from "../core/txn/txn-client.ts";
import type { Collection } from "./collection.ts";
import { checkMaintenance, MAINTENANCE_RULES } from "./collection-index.ts";
import { declarationOf } from "./declaration.ts";

const FLAG = rule("true or false", (value) => typeof value === "boolean");
const MIGRATE_RULES: OptionRules = {
  ...MAINTENANCE_RULES,
  dryRun: FLAG,
  staged: FLAG,
  drop: FLAG,
  dropFields: FLAG,
  oldStopped: FLAG,
  repairOnly: FLAG,
  onPlan: rule("a function", (value) => typeof value === "function"),
};

/**
 * Builds the missing indexes of `collections`, repairs marked ones, and rewrites the records of
 * earlier versions, under traffic. Call it when a deployment has ended, and again if it was
 * interrupted. It returns the plan that it has followed for each collection.
 */
export async function migrate(
  client: TxnClient,
  collections: readonly Collection<any, any, any, any>[],
  options: MigrateOptions = {},
): Promise<readonly MigrationPlan[]> {
  checkMaintenance(client, options, MIGRATE_RULES);
  // Other calls ignore an option that belongs to another call of the client.
  const unknown = Object.keys(options).find((name) => !Object.hasOwn(MIGRATE_RULES, name));
  if (unknown !== undefined)
    misuse("an option of migrate", `one of ${Object.keys(MIGRATE_RULES).join(", ")}`, unknown);
  const layouts = new Map<string, Layout>();
  for (const one of new Set(listOf("collections", collections))) {
    const { layout } =
      declarationOf(one) ??
      misuse("each of the collections", "a result of this release's collection()", one);
    if (layouts.has(layout.definitionKey))
      throw new ClientError(
        "misuse",
        `${layout.title} is declared twice: pass only its latest declaration`,
      );
    layouts.set(layout.definitionKey, layout);
  }
  return await migrateCollections(client, [...layouts.values()], options);
}
