/** Planted bugs of keyspaces. */
import type { PlantedBug } from "./bug.ts";

export const KEYSPACE_BUGS: readonly PlantedBug[] = [
  {
    id: "K01",
    name: "the GC worker collects every keyspace at the unified safe point",
    source: "the guarantees of keyspaces",
    tier: 1,
    edits: [
      {
        file: "engine/mvcc/sweep.ts",
        find: "const safePoint = safePointOf(key, unified, keyspaces);",
        replace: "const safePoint = unified;",
      },
    ],
    scenarios: ["mvcc-storage", "keyspaces"],
  },
  {
    id: "K02",
    name: "an unbounded range reaches into the next keyspace",
    source: "the guarantees of keyspaces",
    tier: 1,
    edits: [
      {
        file: "engine/base/keyspace.ts",
        find: "wordKey(prefix + 1)",
        replace: "wordKey(prefix + 2)",
      },
      // A region boundary between the keyspaces would hide the bug.
      {
        file: "engine/placement/keyspaces/boundaries.ts",
        find: "for (const { id } of live)",
        replace: "for (const { id } of live.slice(0, 0))",
      },
    ],
    scenarios: ["keyspaces"],
  },
  {
    id: "K03",
    name: "stores collect at a client's safe point before the locks of its scope are resolved",
    source: "client-go's GC in a keyspace",
    tier: 1,
    edits: [
      {
        file: "engine/placement/safe-point.ts",
        find: "const checked = isUnchecked ? checkedPointOf(points) : target;",
        replace: "const checked = isUnchecked ? gc : target;",
      },
    ],
    scenarios: ["swarm-keyspaces"],
  },
];
