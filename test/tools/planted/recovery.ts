/** Planted bugs of disaster recovery. */
import type { PlantedBug } from "./bug.ts";

export const RECOVERY_BUGS: readonly PlantedBug[] = [
  {
    id: "U01",
    name: "unsafe recovery does not apply the entries that a survivor does not know to be committed",
    source: "docs/design/placement.md#disaster-recovery",
    tier: 2,
    edits: [
      {
        file: "engine/store/recovery/detach.ts",
        find: "slice(log, nextIndex(replica.applied), log.last)",
        replace: "slice(log, nextIndex(replica.applied), log.last).slice(0, 0)",
      },
    ],
    scenarios: ["unsafe-recovery"],
  },
  {
    id: "U02",
    name: "recover-pd continues after the highest id that a store has seen",
    source: "docs/design/placement.md#disaster-recovery",
    tier: 1,
    edits: [
      {
        file: "engine/placement/recovery/rebuild.ts",
        find: "ID_MARGIN = 100_000_000",
        replace: "ID_MARGIN = 1",
      },
    ],
    scenarios: ["lost-placement"],
  },
  {
    id: "U03",
    name: "a placement driver on an older copy of its directory continues with the copy's next id",
    source: "PD #2576",
    tier: 1,
    edits: [
      {
        file: "engine/placement/catalog/origin.ts",
        find: "IDS_PER_MS = 10",
        replace: "IDS_PER_MS = 0",
      },
    ],
    scenarios: ["swarm", "old-copies"],
  },
  {
    id: "U04",
    name: "a store that was given up is forgotten with its tombstone",
    source: "TiKV #8685",
    tier: 1,
    edits: [
      {
        file: "engine/placement/catalog/removed-stores.ts",
        find: "removedStores.includes(id) || recovery.run?.failedStores.includes(id) === true",
        replace: "removedStores.includes(0) || recovery.run?.number === -id",
      },
      {
        file: "engine/placement/catalog/catalog.ts",
        find: "catalog.removedStores.includes(store.id)",
        replace: "catalog.removedStores.includes(0)",
      },
    ],
    scenarios: ["unsafe-recovery"],
  },
  {
    id: "U05",
    name: "a client changes to the cluster that answers at its members' addresses",
    source: "PD #8051",
    tier: 1,
    edits: [
      {
        file: "client/core/pd/leader-finder.ts",
        find: "this.#isBootstrapped === false && cluster !== 0n",
        replace: "cluster !== 0n",
      },
    ],
    scenarios: ["lost-placement"],
  },
  {
    id: "U06",
    name: "a store registers without saying which timestamps it has used",
    source: "Rutile 0.10.0",
    tier: 1,
    edits: [
      {
        file: "engine/store/pd/registration.ts",
        find: "evidence: evidenceOf(turn),",
        replace: "evidence: turn.pd.marks.isReceived ? evidenceOf(turn) : undefined,",
      },
    ],
    scenarios: ["lost-timestamps"],
  },
];
