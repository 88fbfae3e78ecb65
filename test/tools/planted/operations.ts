/** Planted bugs of operations that take several steps on several stores. */
import type { PlantedBug } from "./bug.ts";

export const OPERATION_BUGS: readonly PlantedBug[] = [
  {
    id: "O01",
    name: "a store confirms UnsafeDestroyRange for regions that it does not lead",
    source: "Rutile 0.2.0",
    tier: 1,
    edits: [
      {
        file: "engine/store/scheduler/destroying.ts",
        find: "    } else {\n      const regions = byLeader",
        replace: "    } else if (turn.level < 0) {\n      const regions = byLeader",
      },
    ],
    scenarios: ["protocol-scheduler"],
  },
  {
    id: "O02",
    name: "a peer that is ready for a merge that was rolled back counts for the next attempt",
    source: "docs/design/regions.md#merges",
    tier: 1,
    edits: [
      {
        file: "engine/store/replicas/merges.ts",
        find: "version !== epochOf(region).version) return;",
        replace: "version > epochOf(region).version) return;",
      },
    ],
    scenarios: ["merges"],
  },
  {
    id: "O03",
    name: "a commit is evaluated while a deletion of its range is in the log",
    source: "Rutile 0.4.0",
    tier: 1,
    edits: [
      {
        file: "engine/store/scheduler/deleting.ts",
        find: "if (found === undefined) return false;",
        replace: "if (found === undefined || keys.length > 0) return false;",
      },
    ],
    scenarios: ["protocol-transactions"],
  },
  {
    id: "O04",
    name: "the check of redundancy does not ask whether the remaining voters reach each other",
    source: "Rutile 0.5.0",
    tier: 1,
    edits: [
      {
        file: "engine/placement/admin/redundancy/quorum.ts",
        find: "  let unchecked: readonly [Id, Id] | undefined;",
        replace:
          "  let unchecked: readonly [Id, Id] | undefined;\n  if (nodes.length > 0) return undefined;",
      },
    ],
    scenarios: ["approved-changes"],
  },
];
