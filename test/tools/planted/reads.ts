/** Planted bugs of reads that miss a write in progress, or lack a block. */
import type { PlantedBug } from "./bug.ts";

export const READ_BUGS: readonly PlantedBug[] = [
  {
    id: "S40",
    name: "a read that waits for a block is answered with what it has found so far",
    source: "docs/design/storage.md#reads-that-do-not-block",
    tier: 1,
    edits: [
      {
        file: "engine/storage/table/cache.ts",
        find: "return isComplete ? {",
        replace: 'return isComplete || kind === "read" ? {',
      },
    ],
    scenarios: ["splits"],
  },
  {
    id: "S41",
    name: "compare-and-swap blocks the store on a slow disk",
    source: "Rutile 0.2.0",
    tier: 1,
    edits: [
      {
        file: "engine/region/apply.ts",
        find: 'tryRead(turn, "apply",',
        replace: 'tryRead(turn, "blocking",',
      },
    ],
    scenarios: ["splits"],
  },
  {
    id: "cut-scan",
    name: "a scan that ends beyond its region is cut without an error",
    source: "Rutile 0.14.0",
    tier: 1,
    edits: [
      {
        file: "engine/mvcc/command/scan.ts",
        find: "(bounds.end !== EMPTY_KEY && end > bounds.end)",
        replace: "(bounds.end === EMPTY_KEY && end < bounds.end)",
      },
    ],
    scenarios: ["protocol-faults"],
  },
  {
    id: "stale-empty-range",
    name: "a suspended scan records a range as empty, although a key was written there meanwhile",
    source: "docs/design/storage.md#reads-that-do-not-block",
    tier: 3,
    edits: [
      {
        file: "engine/store/reads/empty-ranges.ts",
        find: "const subrange = within(range, unchanged);",
        replace: "const subrange = range;",
      },
    ],
    scenarios: ["rare-sequences"],
  },
  {
    id: "C08",
    name: "a split resets the safe ts, stores skip zeros, and PD keeps their highest reports",
    source: "Rutile 0.2.0",
    tier: 1,
    edits: [
      {
        file: "engine/store/resolved-ts/safe-ts.ts",
        find: "if (ts === ZERO_TIMESTAMP) return;",
        replace: "if (ts >= ZERO_TIMESTAMP) return;",
      },
      {
        file: "engine/store/resolved-ts/safe-ts.ts",
        find: "if (safe === ZERO_TIMESTAMP && isBeingAdded(replica)) continue;",
        replace: "if (safe === ZERO_TIMESTAMP || isBeingAdded(replica)) continue;",
      },
      {
        file: "engine/placement/calls/cluster.ts",
        find: "  context.leadership = { ...leadership, resolved };",
        replace: `  if (minResolvedTs > (tree.get(leadership.resolved, idKey(storeId)) ?? 0n))
    context.leadership = { ...leadership, resolved };`,
      },
    ],
    scenarios: ["raft-groups", "swarm-transactions"],
  },
  {
    id: "C09",
    name: "a coprocessor request does not check the in-memory locks of async commits",
    source: "docs/design/coprocessor.md",
    tier: 1,
    edits: [
      {
        file: "engine/store/timestamps/lock-checks.ts",
        find: "for (const { start, end } of call.request.ranges) {",
        replace: "for (const { start, end } of call.request.ranges.slice(0, 0)) {",
      },
    ],
    scenarios: ["coprocessor"],
  },
  {
    id: "passed-value",
    name: "a scan's lookup of a long value passes the source that has it as its next key",
    source: "docs/design/storage.md#reads-that-do-not-block",
    tier: 1,
    edits: [
      {
        file: "engine/storage/lsm/reading/ordered-lookups.ts",
        find: "this.precedes(key, source.nextKey)) continue;",
        replace: "!this.precedes(source.nextKey, key)) continue;",
      },
    ],
    scenarios: ["mvcc-storage"],
  },
  {
    id: "C20",
    name: "a direct get passes the in-memory lock of a commit in progress",
    source: "docs/design/transactions.md",
    tier: 1,
    edits: [
      {
        file: "engine/store/local-reader.ts",
        find: "tree.get(state.timestamps.concurrency.locks, encoded) !== undefined",
        replace: "tree.get(state.timestamps.concurrency.locks, key) !== undefined",
      },
    ],
    scenarios: ["direct-calls"],
  },
  {
    id: "direct-scan",
    name: "a direct scan or batch get passes the in-memory lock of a commit in progress",
    source: "docs/design/transactions.md",
    tier: 3,
    edits: [
      {
        file: "engine/store/local-reader.ts",
        find: "concurrency.locks.size > 0 &&",
        replace: "concurrency.locks.size < 0 &&",
      },
    ],
    scenarios: ["direct-calls"],
  },
  {
    id: "C40",
    name: "a step after a direct get begins without raising max_ts",
    source: "docs/design/transactions.md",
    tier: 1,
    edits: [
      {
        file: "engine/store/local-reader.ts",
        find: "if (this.#issuedTs <= timestamps.concurrency.maxTs) return state;",
        replace: "if (this.#issuedTs >= 0n) return state;",
      },
    ],
    scenarios: ["direct-calls"],
  },
  {
    id: "C10",
    name: "a scan for locks does not raise max_ts",
    source: "docs/design/transactions.md",
    tier: 1,
    edits: [
      {
        file: "engine/mvcc/calls.ts",
        find: "return greatest([call.request.maxVersion]);",
        replace: "return greatest([]);",
      },
    ],
    scenarios: ["swarm-transactions"],
  },
];
