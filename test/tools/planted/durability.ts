/** Planted bugs that give up a copy before its replacement is durable. */
import type { PlantedBug } from "./bug.ts";

export const DURABILITY_BUGS: readonly PlantedBug[] = [
  {
    id: "D41",
    name: "an ingestion commits with its entry on one majority and its tables on another",
    source: "Rutile 0.8.0",
    tier: 1,
    edits: [
      {
        file: "engine/store/import/missing-tables.ts",
        find: "if (isKnown) continue;",
        replace: "if (isKnown || at >= 0) continue;",
      },
    ],
    scenarios: ["rare-states", "lost-servers"],
  },
  {
    id: "D42",
    name: "a snapshot or a removal erases the range of a split that is logged and not applied",
    source: "Rutile 0.8.0",
    tier: 1,
    edits: [
      {
        file: "engine/region/pending-split.ts",
        find: "entry.version < leastVersion",
        replace: "entry.version <= leastVersion",
      },
    ],
    scenarios: ["rare-states"],
  },
  {
    id: "D43",
    name: "PD deletes its old catalog file before the manifest names the new one",
    source: "the guarantee of durability",
    tier: 1,
    edits: [
      {
        file: "engine/placement/snapshot/checkpoint.ts",
        find: "keepFile(turn, file, at.index);",
        replace: "keepFile(turn, file, at.index);\n    removeObsoleteFiles(turn, at.index);",
      },
    ],
    scenarios: ["lost-servers"],
  },
  {
    id: "D44",
    name: "PD removes a voter before its replacement has a vote",
    source: "the guarantee of durability",
    tier: 1,
    edits: [
      {
        file: "engine/placement/schedule/checkers/rule-checker.ts",
        find: "replacementCause(view, old), repairSteps(context, info, goal)",
        replace:
          'replacementCause(view, old), repairSteps(context, info, old ? withRole(goal, store.id, "learner") : goal)',
      },
    ],
    scenarios: ["lost-servers"],
  },
  {
    id: "H02",
    name: "a new voter joins before the one that it replaces in the same location leaves",
    source: "Rutile 0.9.0",
    tier: 1,
    edits: [
      {
        file: "engine/placement/schedule/checkers/rule-checker.ts",
        find: "goal: withoutVotes(goal, fit, [old]), old",
        replace: "goal, old",
      },
    ],
    scenarios: ["lost-servers"],
  },
  {
    id: "H03",
    name: "a new leader does not learn of a split's commit from the new region",
    source: "Rutile 0.9.0",
    tier: 1,
    edits: [
      {
        file: "engine/raft/following.ts",
        find: 'if (role === "leader") commitAsLeader(turn, index);',
        replace: 'if (role === "leader") commitAsLeader(turn, turn.draft.commit);',
      },
    ],
    scenarios: ["rare-states"],
  },
];
