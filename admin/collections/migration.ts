/** Runs the client's `migrate` for a command, with its progress. */
import type {
  MigrateOptions,
  MigrationPlan,
  MigrationProgress,
} from "../../engine/client/collections/migration-types.ts";
import { ClientError } from "../../engine/client/errors.ts";
import {
  type IndexesToBuild,
  readDefinitions,
  type Target,
  toBuild,
} from "../../runtime/backup/collection-definitions.ts";
import { migrate } from "../../runtime/client/collections/migrate.ts";
import { printable } from "../../runtime/printable.ts";
import { counted, reportProgress } from "../backup/progress.ts";
import { CommandError, EXIT } from "../cli/failure.ts";
import { type LoadedCollection, loadCollections } from "./load.ts";
import { statusOf } from "./search.ts";

/** Repairs the indexes that a restore or an import has marked, and returns those that it cannot. */
export type Repair = (target: Target, marked: IndexesToBuild) => Promise<IndexesToBuild>;

const DOING: Readonly<Record<MigrationProgress["step"], string>> = {
  plan: "examining",
  drop: "dropping",
  build: "building",
  repair: "repairing",
  rewrite: "rewriting",
};

/** The sentences of a plan name the function's options. */
export const withFlags = (text: string): string =>
  text.replaceAll(/the option `(drop|staged)`/g, "--$1");

export async function runMigration(
  { client, options }: Target,
  all: readonly LoadedCollection[],
  given: MigrateOptions,
): Promise<readonly MigrationPlan[]> {
  let progress: MigrationProgress | undefined;
  const report = (): (() => void) => reportProgress(() => progressText(progress));
  let stop = report();
  try {
    return await migrate(
      client,
      all.map(({ collection }) => collection),
      {
        ...options,
        ...given,
        onProgress: (next) => (progress = next),
        onPlan(plans) {
          stop();
          given.onPlan?.(plans);
          stop = report();
        },
      },
    );
  } catch (error) {
    stop();
    throw error instanceof ClientError && error.reason === "exists" ? duplicates(error) : error;
  } finally {
    stop();
  }
}

/** Loads the file at once, so that a mistake in it stops the command before its writes. */
export const loadRepair = async (reference: string): Promise<Repair> =>
  repairOf(await loadCollections(reference), reference);

export function repairOf(all: readonly LoadedCollection[], reference: string): Repair {
  return async (target, { collections }) => {
    const prefixes = collections.map(({ prefix }) => prefix);
    const concerned = all.filter(({ declaration }) =>
      prefixes.includes(declaration.layout.records.start),
    );
    await runMigration(target, concerned, { repairOnly: true }).catch((error: unknown) => {
      if (error instanceof ClientError || error instanceof CommandError)
        error.message = `the keys are changed, but the repair has failed, and rutile ctl migrate ${reference} continues it: ${error.message}`;
      throw error;
    });
    const stored = await readDefinitions(target, prefixes);
    return toBuild(
      collections.map(({ prefix, indexes }) => ({
        prefix,
        indexes: indexes.filter(({ name }) => {
          const index = stored.get(prefix)?.find((one) => one.name === name);
          return index === undefined || statusOf(index) !== "ready";
        }),
      })),
    );
  };
}

function progressText(progress: MigrationProgress | undefined): string {
  if (progress === undefined) return "counting records";
  const { collection, step, index, done, total } = progress;
  const subject = index === undefined ? collection : `index ${index} of ${collection}`;
  return `${DOING[step]} ${subject}${step === "drop" ? "" : `: ${counted(done, total, "record")}`}`;
}

/** Its message has a line for each duplicate, but a command's error has only one. */
function duplicates({ message }: ClientError): CommandError {
  const [first = "", ...others] = message.split("\n");
  for (const line of others) process.stderr.write(`${printable(line)}\n`);
  return new CommandError(EXIT.refused, first);
}
