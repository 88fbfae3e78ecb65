/** Planted bugs that only the requests of other clients reveal. */
import type { PlantedBug } from "./bug.ts";

export const PROTOCOL_BUGS: readonly PlantedBug[] = [
  {
    id: "V01",
    name: "a read sees an in-memory lock that an entry of the same step has replaced",
    source: "Rutile",
    tier: 2,
    edits: [
      {
        file: "engine/store/locks/memory.ts",
        find: "  dropReplacedLocks(turn);\n  return heldBy(",
        replace: "  return heldBy(",
      },
    ],
    scenarios: ["protocol-transactions"],
  },
];
