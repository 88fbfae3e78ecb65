/** Planted bugs in PD's counters and indexes. */
import type { PlantedBug } from "./bug.ts";

export const BOOKKEEPING_BUGS: readonly PlantedBug[] = [
  {
    id: "A01",
    name: "PD's count of a store's pending peers ignores a peer that has caught up",
    source: "the guarantees of scheduling",
    tier: 1,
    edits: [
      {
        file: "engine/placement/catalog/registry.ts",
        find: "removed.pendingPeers === added.pendingPeers",
        replace: "removed.pendingPeers >= added.pendingPeers",
      },
    ],
    scenarios: ["swarm"],
  },
  {
    id: "A02",
    name: "deleted etcd keys still count towards the quota",
    source: "docs/design/placement.md#etcd-and-streams",
    tier: 1,
    edits: [
      {
        file: "engine/placement/etcd/store.ts",
        find: "keyBytes -= pairBytes(prevKv);",
        replace: "keyBytes -= pairBytes(kv);",
      },
    ],
    scenarios: ["swarm-transactions"],
  },
];
