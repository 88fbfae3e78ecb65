/** Bugs in the ingestion of tables. */
import type { PlantedBug } from "./bug.ts";

export const WHOLE_TABLE_BUGS: readonly PlantedBug[] = [
  {
    id: "G01",
    name: "a follower reports staged tables before its manifest lists them",
    source: "design note 026",
    tier: 1,
    edits: [
      {
        file: "engine/store/import/receive.ts",
        find: '  stepDisk(turn, { type: "stage", staged });\n',
        replace:
          '  stepDisk(turn, { type: "stage", staged });\n  answer(turn, staged, sender, STAGED);\n',
      },
    ],
    scenarios: ["table-ingestion"],
  },
];
