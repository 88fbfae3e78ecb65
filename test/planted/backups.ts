/** Planted bugs of backup and restore. */
import type { PlantedBug } from "./bug.ts";

export const BACKUP_BUGS: readonly PlantedBug[] = [
  {
    id: "B01",
    name: "a backup reads past locks, and misses the secondary keys of committed transactions",
    source: "design note 010",
    tier: 1,
    edits: [
      {
        file: "engine/client/backup/cluster-data.ts",
        find: "timestamp, {});",
        replace: 'timestamp, { isolation: "read_committed" });',
      },
    ],
    scenarios: ["backups"],
  },
];
