/** Planted bugs of the coprocessor, ingestion, shared locks and plugins. */
import type { PlantedBug } from "./bug.ts";

export const PUSH_DOWN_BUGS: readonly PlantedBug[] = [
  {
    id: "X01",
    name: "a coprocessor scan reads the old version of a key whose lock is known to be committed",
    source: "docs/design/coprocessor.md",
    tier: 1,
    edits: [
      {
        file: "engine/coprocessor/scan/scanner.ts",
        find: "    if (blocking !== undefined) this.#readCommitted(key, blocking);\n",
        replace: '    if (blocking?.lock.type === "delete") this.#readCommitted(key, blocking);\n',
      },
    ],
    scenarios: ["coprocessor"],
  },
  {
    id: "X02",
    name: "a table scan keeps the column offsets of the previous batch's rows",
    source: "docs/design/coprocessor.md",
    tier: 1,
    edits: [
      {
        file: "engine/coprocessor/executors/table-scan.ts",
        find: "    this.#offsets = [];\n",
        replace: "",
      },
    ],
    scenarios: ["coprocessor"],
  },
  {
    id: "X03",
    name: "an ingestion keeps the pointers to the last change that skip its version",
    source: "docs/design/regions.md#ingestion",
    tier: 1,
    edits: [
      {
        file: "engine/mvcc/command/import.ts",
        find: "    draft.putWrite(key, at.commitTs, { ...at.write, lastChange: UNKNOWN_CHANGE });\n",
        replace: "",
      },
    ],
    scenarios: ["mvcc-storage", "ingestion"],
  },
  {
    id: "X04",
    name: "the first holder that releases a shared lock releases it for all",
    source: "docs/design/transactions.md",
    tier: 1,
    edits: [
      {
        file: "engine/mvcc/draft.ts",
        find: "if (lock.sharedWith !== undefined) return",
        replace: "if (lock.sharedWith?.length === 0) return",
      },
    ],
    scenarios: ["shared-locks"],
  },
  {
    id: "X05",
    name: "a plugin call that is interrupted after a write is reported as safe to repeat",
    source: "the guarantee of `atMostOnce`",
    tier: 1,
    edits: [
      {
        file: "server/plugins/core/storage.ts",
        find: "this.hasWritten ||= method",
        replace: "this.hasWritten = method",
      },
    ],
    scenarios: ["plugins"],
  },
  {
    id: "X06",
    name: "a costly row that is evaluated on another thread gets the values of the batch's first row",
    source: "docs/design/coprocessor.md#expressions",
    tier: 1,
    edits: [
      {
        file: "engine/coprocessor/executors/offload.ts",
        find: "columns[offset]![row] ?? null",
        replace: "columns[offset]![Math.min(row, 0)] ?? null",
      },
    ],
    scenarios: ["coprocessor"],
  },
];
