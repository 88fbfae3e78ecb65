/** One write of a record, and what it needs in a given transaction. */
import type { Key } from "../../../engine/base/bytes.ts";
import type { Pair } from "../bytes.ts";
import type { TransactionInternals } from "../txn/internals.ts";
import type { PutOptions } from "../writes/transaction-options.ts";
import { type Changes, changesOf, NO_CHANGES } from "./changes.ts";
import { callBuild } from "./errors.ts";
import type { Layout } from "./layout.ts";
import type { Completion } from "./schema.ts";
import { mismatchOf, type StoredDefinition, type StoredIndex, unbuiltIn } from "./stored-index.ts";

export interface RecordWrite {
  readonly type: "put" | "insert" | "delete";
  readonly layout: Layout;
  readonly key: Key;
  /** Undefined for a deletion. */
  readonly bytes: Uint8Array | undefined;
  readonly complete?: Completion | undefined;
  readonly options: PutOptions;
}

/** Why the write must be refused under `definition`, if it must. A deletion makes no duplicate. */
export function problemOfWrite(
  { type, layout }: RecordWrite,
  definition: StoredDefinition,
): string | undefined {
  let problem: string | undefined;
  for (const stored of definition.indexes) problem ??= mismatchOf(layout, stored);
  if (problem !== undefined || type === "delete") return problem;
  const unbuilt = unbuiltIn(layout, definition);
  return (
    unbuilt &&
    `the unique ${unbuilt.title} is not built, so this write could store a duplicate: ` +
      `${callBuild(unbuilt)}, or declare it with \`staged: true\` until all processes have it`
  );
}

/** An optimistic insert need not read the old record: its commit fails if there is one. */
export const needsOldRecord = (
  { options, buffer }: TransactionInternals,
  write: RecordWrite,
  stored: readonly StoredIndex[],
): boolean =>
  stored.length === 0
    ? write.type === "put" && write.complete !== undefined
    : write.type !== "insert" || options.pessimistic === true || buffer.overrides(write.key);

/** The layout of `write` must declare all indexes of `stored`. */
export function changesOfWrite(
  { reads }: TransactionInternals,
  { type, layout }: RecordWrite,
  stored: readonly StoredIndex[],
  { old, next }: { readonly old: Pair | undefined; readonly next: Pair | undefined },
): Changes {
  // The transaction's own `insert` will fail with `exists`.
  if (type === "insert" && old !== undefined) return NO_CHANGES;
  const indexes = stored.map(({ name }) => layout.indexes.get(name)!);
  // A pessimistic transaction's snapshot may lack the entries of the value that it has locked.
  return changesOf(layout, indexes, { old, next, listsKept: reads !== undefined });
}
