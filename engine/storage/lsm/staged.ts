/**
 * Staged tables: complete files that wait for the log entry that ingests them. `staging` is the
 * list that the owner wants, and `staged` the one in the manifest. Ingested tables stay in both
 * until the edit that adds them to the version, so a replay of their entry finds them.
 */
import type { StorageEffect } from "../types.ts";
import type { ManifestEdit } from "./manifest/edit.ts";
import type { TreeState } from "./state.ts";
import type { IngestionId, StagedTables } from "./types.ts";

export const isSameIngestion = (a: IngestionId, b: IngestionId): boolean =>
  a.id === b.id && a.region === b.region && a.term === b.term;

/** The staged tables that are durable, and neither ingested nor abandoned. */
export const waitingTables = ({ staged, staging, layers }: TreeState): readonly StagedTables[] =>
  staged.filter(
    (one) =>
      staging.includes(one) &&
      !layers.some((layer) => layer.type === "ingested" && layer.staged === one),
  );

export const isStagingDurable = ({ staged, staging }: TreeState): boolean =>
  staged.length === staging.length && staged.every((one) => staging.includes(one));

export const withoutStaged = (tree: TreeState, staged: StagedTables): TreeState => ({
  ...tree,
  staging: tree.staging.filter((one) => one !== staged),
});

/** `edit` is durable. Reports what it has staged, and returns the tables that it has abandoned. */
export function onStagingEdit(
  before: TreeState,
  { staged, added }: ManifestEdit,
  effects: StorageEffect[],
): readonly number[] {
  if (staged === undefined) return [];
  for (const one of staged) {
    if (!before.staged.includes(one)) effects.push({ type: "staged", staged: one });
  }
  return before.staged
    .flatMap((one) => (staged.includes(one) ? [] : one.tables.map(({ number }) => number)))
    .filter((number) => !added.some(({ table }) => table.number === number));
}
