/** Planted bugs of permissions. */
import type { PlantedBug } from "./bug.ts";

export const PERMISSION_BUGS: readonly PlantedBug[] = [
  {
    id: "Z01",
    name: "a store that cannot reach PD keeps its access policy for ever",
    source: "the guarantees of permissions",
    tier: 1,
    edits: [
      {
        file: "engine/store/pd/access-policy.ts",
        find: "monotonicMs - confirmedAt < (config.permissions?.maxAgeMs ?? 0)",
        replace: "monotonicMs >= confirmedAt && config.permissions",
      },
    ],
    scenarios: ["permissions"],
  },
  {
    id: "Z02",
    name: "a user who names no keys resolves the locks of all users in the region",
    source: "the guarantees of permissions",
    tier: 1,
    edits: [
      {
        file: "engine/mvcc/command/chunk.ts",
        find: "const allowed = limits.map(rangeOf);",
        replace: "const allowed = limits.slice(0, 0).map(rangeOf);",
      },
      {
        file: "engine/access/keys.ts",
        find: "asReader(rights, { ...request, ranges: onWire(granted) })",
        replace: "{ ...request, ranges: onWire(granted) }",
      },
    ],
    scenarios: ["permissions"],
  },
  {
    id: "Z03",
    name: "a user who may only read a key names the outcome of its lock",
    source: "Rutile 0.15.0",
    tier: 1,
    edits: [
      {
        file: "engine/mvcc/command/readers.ts",
        find: "if (wished.released.length > 0) return { ...withheld, isUndecided: true };",
        replace: "if (wished.released.length > 0) return wished;",
      },
    ],
    scenarios: ["permissions"],
  },
];
