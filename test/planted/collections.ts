/** Planted bugs of collections. Their tests are listed in `unit-tests.ts`. */
import type { PlantedBug } from "./bug.ts";

const bug = (
  id: string,
  name: string,
  file: string,
  find: string,
  replace: string,
): PlantedBug => ({
  id,
  name,
  source: "design note 045",
  tier: 1,
  edits: [
    { file: file.includes("/") ? file : `runtime/client/collections/${file}`, find, replace },
  ],
  scenarios: [],
});

export const COLLECTION_BUGS: readonly PlantedBug[] = [
  bug(
    "IX1",
    "a put leaves the old entry of its record",
    "writer.ts",
    "from !== undefined && from !== to",
    "from !== undefined && !bytes",
  ),
  bug(
    "IX2",
    "a put takes a unique value from its owner",
    "writer.ts",
    "if (isTaken) throw",
    "if (isTaken && !found) throw",
  ),
  bug(
    "IX3",
    "an index serves reads while it is built",
    "readiness.ts",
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
    "leftMs > 0;",
    "leftMs < 0;",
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
    "writer.ts",
    "old?.expiresAtMs === expiresAtMs",
    "old !== undefined",
  ),
  bug(
    "IX8",
    "a build writes entries that never expire",
    "maintenance.ts",
    "expiringAt(expiresAtMs)",
    "expiringAt(0 * expiresAtMs)",
  ),
  bug(
    "IX9",
    "a writer that lacks an index skips it",
    "writer.ts",
    "const stored = await this.indexesOf(layout, options, (all) => firstMismatch(layout, all));",
    "const all = await this.indexesOf(layout, options, () => void firstMismatch);\n    const stored = all.filter(({ name }) => layout.indexes.has(name));",
  ),
  bug(
    "IX10",
    "an index on adopted records is ready at once",
    "definition.ts",
    "(await firstKey(t, layout.records, options)) === undefined",
    '(await firstKey(t, layout.records, options)) !== ""',
  ),
  bug(
    "IX11",
    "the put of a migrated record leaves its old entries",
    "writer.ts",
    "const from = old &&",
    "const from = old && versionOf(old.value) < layout.version ? undefined : old &&",
  ),
  bug(
    "IX12",
    "a build that continues after a crash skips records",
    "maintenance.ts",
    "next: `${last}\\0`",
    'next: "\\xfd"',
  ),
];
