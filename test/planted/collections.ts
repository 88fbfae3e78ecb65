/** Planted bugs of collections. Those without a kept schedule are listed in `unit-tests.ts`. */
import type { PlantedBug } from "./bug.ts";
import { UNIT_TESTS } from "./unit-tests.ts";

const bug = (
  id: string,
  name: string,
  file: string,
  find: string,
  replace: string,
  ...others: readonly Readonly<Record<"file" | "find" | "replace", string>>[]
): PlantedBug => ({
  id,
  name,
  source: "design note 045",
  tier: 1,
  edits: [{ file, find, replace }, ...others].map((edit) => ({
    ...edit,
    file: edit.file.includes("/") ? edit.file : `engine/client/collections/${edit.file}`,
  })),
  scenarios: UNIT_TESTS.has(id) ? [] : ["collections"],
});

export const COLLECTION_BUGS: readonly PlantedBug[] = [
  bug(
    "IX1",
    "a put leaves the old entry of its record",
    "changes.ts",
    "to?.has(entry) !== true",
    "to === undefined",
  ),
  bug(
    "IX2",
    "a put takes a unique value from its owner",
    "writer.ts",
    "if (await this.#hasEntry(change, owner, options))",
    "if ((await this.#hasEntry(change, owner, options)) && !found)",
  ),
  bug(
    "IX3",
    "an index serves reads while it is built",
    "view.ts",
    'stored?.state === "ready"',
    "stored !== undefined",
  ),
  bug(
    "IX4",
    "a one-phase commit is not bound by its lease",
    "engine/client/commit/primary-commit.ts",
    "bounds.length === 0 ?",
    "bounds.length >= 0 ?",
  ),
  bug(
    "IX5",
    "a build or a drop does not wait for the leases",
    "maintenance.ts",
    "passedMs <= LEASE_MS;",
    "passedMs < 0;",
  ),
  bug(
    "IX6",
    "a unique index becomes ready with duplicates",
    "maintenance.ts",
    "??= batch.duplicates[0];",
    "??= batch.duplicates[-1];",
  ),
  bug(
    "IX7",
    "a put that changes only the expiry leaves that of the entries",
    "changes.ts",
    "old.expiresAtMs === next?.expiresAtMs",
    "next !== undefined",
  ),
  bug(
    "IX8",
    "a build writes entries that never expire",
    "maintenance.ts",
    "putEntry(index, entry, record)",
    "putEntry(index, entry, { ...record, expiresAtMs: 0 })",
  ),
  bug(
    "IX9",
    "a writer that lacks an index skips it",
    "writer.ts",
    "problem ??= mismatchOf(layout, stored);",
    "if (layout.indexes.has(stored.name)) problem ??= mismatchOf(layout, stored);",
    {
      file: "record-write.ts",
      find: "stored.map(({ name }) => layout.indexes.get(name)!)",
      replace: "stored.flatMap(({ name }) => layout.indexes.get(name) ?? [])",
    },
  ),
  bug(
    "IX10",
    "an index on adopted records is ready at once",
    "definition.ts",
    "(await firstKey(reader, layout.records, options)) === undefined",
    '(await firstKey(reader, layout.records, options)) !== ""',
  ),
  bug(
    "IX11",
    "the put of a migrated record leaves its old entries",
    "changes.ts",
    "const from = old &&",
    "const from = old && codec.versionOf(old.value) < codec.version ? undefined : old &&",
  ),
  bug(
    "IX12",
    "a build that continues after a crash skips records",
    "maintenance.ts",
    "next: `${last}\\0`",
    'next: "\\xfd"',
  ),
  bug(
    "IX13",
    "with writeAs, the entries are those of the value before its conversion",
    "changes.ts",
    "  return older;",
    "  return Object.assign(older, { given: bytes });",
    {
      file: "changes.ts",
      find: "codec.decode(next.key, next.value)",
      replace: 'codec.decode(next.key, Reflect.get(next.value, "given") ?? next.value)',
    },
  ),
  bug(
    "IX14",
    "a put deletes only one of the old entries of an index with ofEach",
    "changes.ts",
    "of from ?? [])",
    "of [...(from ?? [])].slice(0, 1))",
  ),
  bug(
    "IX15",
    "the count of an index ends after its first page",
    "index-reads.ts",
    "if (!isFull) break;",
    "if (!isFull || count > 0) break;",
  ),
  bug(
    "IX16",
    "a write relies on its lease after the collection has been deleted",
    "definition.ts",
    "ports.isOnlyClient !== true &&",
    "ports.isOnlyClient === true &&",
  ),
  bug(
    "IX17",
    "a read of a record passes an earlier write of its transaction",
    "records.ts",
    "writer.inTurn(layout, read, start)",
    "writer.inTurn(layout, { ...read, keys: [] }, start)",
  ),
];
