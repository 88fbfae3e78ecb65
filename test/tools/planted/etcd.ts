/** Planted bugs of the etcd services. */
import type { PlantedBug } from "./bug.ts";

export const ETCD_BUGS: readonly PlantedBug[] = [
  {
    id: "W01",
    name: "a compaction drops the events of its own revision, which a watch may still ask for",
    source: "etcd #18089, #19179",
    tier: 2,
    edits: [
      {
        file: "engine/placement/etcd/store.ts",
        find: "EMPTY_KEY, idKey(revision))",
        replace: "EMPTY_KEY, idKey(revision + 1))",
      },
    ],
    scenarios: ["etcd-watches"],
  },
];
