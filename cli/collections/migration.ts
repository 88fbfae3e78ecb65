/** Runs the client's `migrate` for a command, with its progress. */
import type {
  MigrateOptions,
  MigrationPlan,
  MigrationProgress,
} from "../../client/core/collections/migration-types.ts";
import { unlessDenied } from "../../client/core/collections/nesting.ts";
import { ClientError } from "../../client/core/errors.ts";
import {
  readDefinitions,
  type Repair,
  type Target,
  toBuild,
} from "../../backup/node/collection-definitions.ts";
import { migrate } from "../../client/collections/migrate.ts";
import { printable } from "../../runtime/printable.ts";
import { counted, reportProgress } from "../common/progress.ts";
import { CommandError, EXIT } from "../common/failure.ts";
import { type LoadedCollection, loadCollections } from "./load.ts";
import { statusOf } from "./search.ts";

const DOING: Readonly<Record<MigrationProgress["step"], string>> = {
  plan: "examining",
  drop: "dropping",
  build: "building",
  repair: "repairing",
  rewrite: "rewriting",
};

/** The sentences of a plan name the function's options. */
export const withFlags = (text: string): string =>
  text
    .replaceAll(/the option `(drop|staged)`/g, "--$1")
    .replaceAll("the option `dropFields`", "--drop-fields")
    .replaceAll("the option `oldStopped`", "--old-stopped");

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
        async onPlan(plans) {
          stop();
          await given.onPlan?.(plans);
          stop = report();
        },
      },
    );
  } catch (error) {
    stop();
    if (error instanceof ClientError) error.message = withFlags(error.message);
    throw error instanceof ClientError && error.reason === "exists" ? duplicates(error) : error;
  } finally {
    stop();
  }
}

export const loadRepair = async (reference: string): Promise<Repair> =>
  repairOf(await loadCollections(reference), reference);

/** The repair also covers indexes that an earlier, interrupted command has left marked. */
export function repairOf(all: readonly LoadedCollection[], reference: string): Repair {
  return async (target, { collections }) => {
    const marked: LoadedCollection[] = [];
    for (const one of all) {
      const prefix = one.declaration.layout.records.start;
      // A grant may cover only some of the file's collections.
      const found = await readDefinitions(target, [prefix]).catch(unlessDenied);
      if (found?.get(prefix)?.some((index) => statusOf(index) === "marked")) marked.push(one);
    }
    const plans = await runMigration(target, marked, { repairOnly: true }).catch(
      (error: unknown) => {
        if (error instanceof ClientError || error instanceof CommandError)
          error.message = `the keys are changed, but the repair has failed, and rutile ctl migrate ${reference} continues it: ${error.message}`;
        throw error;
      },
    );
    const stored = await readDefinitions(
      target,
      collections.map(({ prefix }) => prefix),
    );
    const left = collections.map(({ prefix, indexes }) => ({
      prefix,
      indexes: indexes.filter(({ name }) => {
        const index = stored.get(prefix)?.find((one) => one.name === name);
        return index === undefined || statusOf(index) !== "ready";
      }),
    }));
    const repaired = plans
      .flatMap(({ indexes }) => indexes)
      .filter(({ action }) => action === "repair");
    return { ...toBuild(left), repaired: repaired.length };
  };
}

function progressText(progress: MigrationProgress | undefined): string {
  if (progress === undefined) return "counting records";
  const { collection, step, index, done, total } = progress;
  const subject = index === undefined ? collection : `index ${index} of ${collection}`;
  return `${DOING[step]} ${subject}${step === "drop" ? "" : `: ${counted(done, total, "record")}`}`;
}

/** Prints the error's line for each duplicate, because a command's error may have only one line. */
function duplicates({ message }: ClientError): CommandError {
  const [first = "", ...others] = message.split("\n");
  for (const line of others) process.stderr.write(`${printable(line)}\n`);
  return new CommandError(EXIT.refused, first);
}
