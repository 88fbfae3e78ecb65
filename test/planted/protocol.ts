/** Planted bugs that only the requests of other clients reveal. */
import type { PlantedBug } from "./bug.ts";

export const PROTOCOL_BUGS: readonly PlantedBug[] = [
  {
    id: "V01",
    name: "the rollback of a late fair lock of a committed transaction reports damage",
    source: "Rutile",
    tier: 2,
    edits: [
      { file: "engine/mvcc/key/rollback.ts", find: " && !lock.lockedWithConflict)", replace: ")" },
    ],
    scenarios: ["protocol-transactions"],
  },
];
