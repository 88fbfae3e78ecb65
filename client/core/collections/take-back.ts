/**
 * Takes the new indexes of a failed migration back, so that the running release can write again.
 *
 * An index that a migration registers is provisional until some migration that declares it has
 * built all its indexes, and confirms them. A failed one drops only provisional indexes. Both are
 * changes of the definition, so a call either succeeds with its indexes, or learns of their loss.
 */
import { ClientError } from "../errors.ts";
import { dropAsPlanned } from "./drop.ts";
import type { IndexWork } from "./index-work.ts";
import type { StoredIndex } from "./stored-index.ts";

/** Throws if another call has taken one of the indexes back. */
export async function confirmIndexes(indexes: readonly IndexWork[]): Promise<void> {
  for (const work of indexes)
    await work.change((old) => {
      if (old?.state !== "ready") throw work.overtaken();
      return { ...old, provisional: undefined };
    });
}

/**
 * Adds to `failure` what it leaves behind. It drops the provisional ones of `indexes` only if
 * records have failed a build, here or in a concurrent call. After an interruption they stay,
 * because a concurrent call may go on, and a repeated one continues. The `earlier` ones were ready
 * before this migration, so a release may rely on them, and they always stay.
 */
export async function takeBack(
  indexes: readonly IndexWork[],
  earlier: readonly IndexWork[],
  failure: ClientError,
): Promise<void> {
  const isOfRecords =
    failure.reason === "exists" ||
    failure.reason === "misuse" ||
    indexes.some((work) => work.isOvertaken(failure));
  const dropped = isOfRecords ? await dropProvisional(indexes).catch(unlessFailed) : undefined;
  const staying = dropped === undefined ? [...earlier, ...indexes] : earlier;
  if (staying.length > 0)
    addTo(
      failure,
      `A release that lacks one of these indexes may be unable to write: ${namesOf(staying)}. ` +
        "Repeat the migration, or migrate to the previous declarations with the option `drop`",
    );
  if (dropped === undefined) return;
  const isLost = (work: IndexWork): boolean => dropped.get(work)?.provisional === "replaced";
  const replaced = indexes.filter(isLost);
  if (dropped.size > 0 && staying.length === 0)
    addTo(
      failure,
      "The migration has removed its new indexes again, so the running release can write",
    );
  if (replaced.length > 0)
    addTo(
      failure,
      `It had replaced ${namesOf(replaced)}. Until a migration succeeds, no release can read ` +
        "these, and none checks their uniqueness",
    );
}

/** Continues the first line of the message, because further lines list duplicates. */
export function addTo(failure: ClientError, sentence: string): void {
  const [first, ...others] = failure.message.split("\n");
  failure.message = [`${first}. ${sentence}`, ...others].join("\n");
}

/** The drops run together, so that no concurrent call begins between two of them. */
async function dropProvisional(
  indexes: readonly IndexWork[],
): Promise<ReadonlyMap<IndexWork, StoredIndex>> {
  const found = new Map<IndexWork, StoredIndex>();
  for (const work of indexes) {
    const { stored } = await work.read();
    if (stored?.provisional !== undefined) found.set(work, stored);
  }
  const drops = Array.from(found, ([work, { id, provisional }]) =>
    dropAsPlanned(work, {
      isPlanned: (stored) => stored.id === id && stored.provisional !== undefined,
      isForgotten: provisional === "added",
    }),
  );
  for (const result of await Promise.allSettled(drops))
    if (result.status === "rejected") throw result.reason;
  return found;
}

const namesOf = (indexes: readonly IndexWork[]): string =>
  indexes.map(({ name, layout }) => `${name} of ${layout.title}`).join(", ");

function unlessFailed(error: unknown): undefined {
  if (error instanceof ClientError) return undefined;
  throw error;
}
