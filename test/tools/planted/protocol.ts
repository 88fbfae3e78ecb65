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
  {
    id: "V02",
    name: "a raw range deletion overlooks a prewrite that is in the log, but not applied yet",
    source: "Rutile",
    tier: 2,
    edits: [
      {
        file: "engine/store/scheduler/other-kind.ts",
        find: 'return mayBeWriting(turn, replica, "write", meets) ? undecided(replica) : undefined;',
        replace:
          'return mayBeWriting(turn, replica, "raw", meets) ? undecided(replica) : undefined;',
      },
    ],
    scenarios: ["protocol-transactions"],
  },
  {
    id: "V03",
    name: "a raw key that looks like a version is taken for one",
    source: "Rutile",
    tier: 1,
    edits: [
      {
        file: "engine/raw/ownership.ts",
        find: 'return cf === "default" ? isReferredTo(view, key) :',
        replace: 'return cf === "default" ? isReferredTo(view, key) || key !== "" :',
      },
    ],
    scenarios: ["protocol-transactions"],
  },
  {
    id: "V04",
    name: "a raw range deletion among transactional entries ends after its first slice",
    source: "Rutile",
    tier: 2,
    edits: [
      {
        file: "engine/store/scheduler/raw-deletions.ts",
        find: "if (next === undefined) return finish(",
        replace: "if (next === undefined || deletes.length > 0) return finish(",
      },
    ],
    scenarios: ["protocol-transactions"],
  },
];
