/** Planted bugs of leases and of stored data that meet when regions and leaders move. */
import type { PlantedBug } from "./bug.ts";
import { SPACE_BUGS } from "./space.ts";

export const STORAGE_BUGS: readonly PlantedBug[] = [
  {
    id: "S42",
    name: "a start after a failed sync builds on a batch that only the page cache holds",
    source: "Rebello et al., Can Applications Recover from fsync Failures?",
    tier: 1,
    edits: [
      {
        file: "engine/storage/tails.ts",
        find: "    operations.push(rewrite(file, tail, end));\n",
        replace: "",
      },
    ],
    scenarios: ["mvcc-storage", "slow-disks"],
  },
  {
    id: "C04",
    name: "an aborted leader transfer still permits an election during the lease",
    source: "CockroachDB #101836",
    tier: 2,
    edits: [
      {
        file: "engine/raft/lease.ts",
        find: "  return request.transfer < heardSentAt;\n",
        replace: "  return request.transfer < 0 && request.transfer < heardSentAt;\n",
      },
    ],
    scenarios: ["late-handovers"],
  },
  {
    id: "S09",
    name: "a start deletes a destroyed region's range after it has loaded a newer region there",
    source: "TiKV #17258",
    tier: 2,
    edits: [
      {
        file: "engine/store/open.ts",
        find: "    recoverSnapshot(turn, group, group.restored);\n    applyCommitted(turn, begun);\n  }\n",
        replace: `    recoverSnapshot(turn, group, group.restored);
    applyCommitted(turn, begun);
  }
  for (const { region, tombstone } of groups) {
    const gone = tombstone === undefined ? undefined : known.get(region);
    if (gone !== undefined) clearRange(turn, gone.region.startKey, gone.region.endKey);
  }
`,
      },
    ],
    scenarios: ["struck-snapshots"],
  },
  {
    id: "S10",
    name: "a range deletion also drops newer tables of locks within its range",
    source: "TiKV #18091",
    tier: 2,
    edits: [
      {
        file: "engine/storage/lsm/hidden.ts",
        find: "  let rangeTombstones = NO_RANGE_TOMBSTONES;\n  const look",
        replace: `  let rangeTombstones = NO_RANGE_TOMBSTONES;
  if (cf === "lock") {
    for (const table of version.levels[cf].flat()) {
      rangeTombstones = unite(rangeTombstones, table.rangeTombstones);
    }
  }
  const look`,
      },
    ],
    scenarios: ["mvcc-storage", "bank", "isolation", "swarm-transactions"],
  },
  {
    id: "S43",
    name: "recovery accepts a manifest that lacks an edit",
    source: "a guard that no seed had needed",
    tier: 1,
    edits: [
      {
        file: "engine/storage/lsm/manifest/manifest.ts",
        find: "frame.sequence !== sequence + 1",
        replace: "frame.sequence <= sequence",
      },
    ],
    scenarios: ["mvcc-storage"],
  },
  {
    id: "S44",
    name: "a table that is longer than the manifest says passes verification",
    source: "a guard that no seed had needed",
    tier: 1,
    edits: [
      {
        file: "engine/storage/table/verify.ts",
        find: "size > meta.size) {",
        replace: "size > 2 * meta.size) {",
      },
    ],
    scenarios: ["mvcc-storage"],
  },
  {
    id: "S45",
    name: "a write record with a field of a later release is read without it",
    source: "a guard that no seed had needed",
    tier: 1,
    edits: [
      {
        file: "engine/mvcc/record/write.ts",
        find: 'if (field < 0) return { ok: false, reason: "unknown_field", offset };',
        replace: "if (field < 0) break;",
      },
    ],
    scenarios: ["mvcc-storage"],
  },
  {
    id: "S47",
    name: "a backup's data file lacks the expiry of its values",
    source: "docs/design/simulator.md#parts",
    tier: 1,
    edits: [
      {
        file: "engine/store/backup/entries.ts",
        find: "value.length, write.expiresAtMs);",
        replace: "value.length, 0);",
      },
    ],
    scenarios: ["mvcc-storage"],
  },
  {
    id: "S48",
    name: "a merge that meets corruption ends as if its input had ended",
    source: "docs/design/simulator.md#parts",
    tier: 1,
    edits: [
      {
        file: "engine/storage/lsm/jobs/job.ts",
        find: "if (runs.damage !== undefined) return runs.damage;",
        replace: "",
      },
    ],
    scenarios: ["mvcc-storage"],
  },
  {
    id: "S49",
    name: "a summary omits the expiry of versions, so GC skips their table",
    source: "docs/design/simulator.md#parts",
    tier: 1,
    edits: [
      {
        file: "engine/mvcc/summary.ts",
        find: "earlierExpiry(this.expiresAtMs, expiresAtMs);",
        replace: "earlierExpiry(this.expiresAtMs, 0 * expiresAtMs);",
      },
    ],
    scenarios: ["mvcc-storage"],
  },
  {
    id: "S53",
    name: "a write record that ends within a field is accepted",
    source: "docs/design/simulator.md#parts",
    tier: 1,
    edits: [
      {
        file: "engine/mvcc/record/write.ts",
        find: 'if (from.failedAt !== undefined) return { ok: false, reason: "corrupt", offset: from.failedAt };',
        replace: "",
      },
    ],
    scenarios: ["mvcc-storage"],
  },
  ...SPACE_BUGS,
];
