/** Planted bugs that leak disk space or log memory. */
import type { PlantedBug } from "./bug.ts";

export const SPACE_BUGS: readonly PlantedBug[] = [
  {
    id: "S52",
    name: "a store that restarts every second never frees disk space",
    source: "Rutile 0.4.0",
    tier: 1,
    edits: [
      {
        file: "engine/store/space/catch-up.ts",
        find: "<= catchUpBytes(turn.storeConfig))",
        replace: "<= Infinity)",
      },
    ],
    scenarios: ["churn-transactions"],
  },
  {
    id: "S18",
    name: "tables with deleted data are compacted only when more writes arrive",
    source: "TiKV #11575",
    tier: 1,
    edits: [
      {
        file: "engine/store/space/obsolete-data.ts",
        find: "const OBSOLETE_SHARE = 1 / 4;",
        replace: "const OBSOLETE_SHARE = Infinity;",
      },
    ],
    scenarios: ["churn"],
  },
  {
    id: "S19",
    name: "the Raft log is bounded in entries but not in bytes",
    source: "Rutile 0.1.0",
    tier: 1,
    edits: [
      {
        file: "engine/store/space/log-limit.ts",
        find: "  if (space.checkMs === 0) return;",
        replace: "  if (space.checkMs >= 0) return;",
      },
    ],
    scenarios: ["churn"],
  },
  {
    id: "S20",
    name: "expired values are deleted only by the full scan every ten minutes",
    source: "Rutile 0.1.0",
    tier: 1,
    edits: [
      {
        file: "engine/store/space/obsolete-data.ts",
        find: "tally.expired > 0",
        replace: "tally.expired < 0",
      },
    ],
    scenarios: ["churn"],
  },
];
