/**
 * The planted bugs. Most revert the guard that the engine has against a bug which other systems
 * have really had; each is as small as the slip of a tired person.
 */
import type { PlantedBug } from "./bug.ts";
import { OVERLOAD_BUGS } from "./overload.ts";
import { BURST_BUGS } from "./bursts.ts";
import { MEMBERSHIP_BUGS } from "./membership.ts";
import { LOOKUP_BUGS } from "./lookups.ts";
import { PLACEMENT_BUGS } from "./placement.ts";
import { RAFT_BUGS } from "./raft.ts";
import { STORAGE_BUGS } from "./storage.ts";
import { TIMING_BUGS } from "./timing.ts";
import { STORE_BUGS } from "./store.ts";
import { TRANSACTION_BUGS } from "./transactions.ts";
import { LOCK_BUGS } from "./locks.ts";
import { SERIALIZABLE_BUGS } from "./serializable.ts";
import { MERGE_BUGS } from "./merges.ts";
import { ETCD_BUGS } from "./etcd.ts";
import { DURABILITY_BUGS } from "./durability.ts";
import { KEYSPACE_BUGS } from "./keyspaces.ts";
import { PERMISSION_BUGS } from "./permissions.ts";
import { ENCRYPTION_BUGS } from "./encryption.ts";
import { APPLICATION_BUGS } from "./applications.ts";
import { OTHER_CLIENT_BUGS } from "./other-clients.ts";
import { PROTECTION_BUGS } from "./protections.ts";
import { BACKUP_BUGS } from "./backups.ts";
import { PUSH_DOWN_BUGS } from "./push-down.ts";
import { WHOLE_TABLE_BUGS } from "./whole-tables.ts";
import { GC_ROUND_BUGS } from "./gc-rounds.ts";
import { RECOVERY_BUGS } from "./recovery.ts";
import { RESOURCE_BUGS } from "./resources.ts";
import { BOUND_BUGS } from "./bounds.ts";
import { BOOKKEEPING_BUGS } from "./bookkeeping.ts";
import { OPERATION_BUGS } from "./operations.ts";
import { REQUEST_PATH_BUGS } from "./request-path.ts";
import { RANGE_CALL_BUGS } from "./range-calls.ts";
import { READ_BUGS } from "./reads.ts";
import { PROTOCOL_BUGS } from "./protocol.ts";
import { COST_BUGS } from "./cost.ts";
import { FEED_BUGS } from "./feed.ts";
import { RELEASED_BUGS } from "./released.ts";
import { COLLECTION_BUGS } from "./collections.ts";
import { ARGUMENT_BUGS } from "./arguments.ts";
import { CONNECTION_BUGS } from "./connections.ts";
import { PASSING_FAULT_BUGS } from "./passing-faults.ts";
import { GUARANTEE_BUGS } from "./guarantees.ts";

export const BUGS: readonly PlantedBug[] = [
  ...RAFT_BUGS,
  ...MEMBERSHIP_BUGS,
  ...STORE_BUGS,
  ...ETCD_BUGS,
  ...KEYSPACE_BUGS,
  ...DURABILITY_BUGS,
  ...PERMISSION_BUGS,
  ...ENCRYPTION_BUGS,
  ...TIMING_BUGS,
  {
    id: "C01",
    name: "the lease is measured by the wall clock",
    source: "TiKV #964, #9728; etcd #6005",
    tier: 1,
    edits: [
      {
        file: "engine/store/reads/requests.ts",
        find: "if (canReadLocally(replica.raft, leaseTime(turn.now, replica.raft.config))) {",
        replace: "if (canReadLocally(replica.raft, turn.now.wallMs)) {",
      },
      {
        file: "engine/region/drive.ts",
        find: "const nowMs = turn.now.monotonicMs;",
        replace: "const nowMs = turn.now.wallMs;",
      },
    ],
    scenarios: ["clock-trouble"],
  },
  {
    id: "S01",
    name: "a deposed leader rejects pending writes that may still commit",
    source: "CockroachDB #39064, #35261; TiKV #16818",
    tier: 2,
    edits: [
      {
        file: "engine/region/drive.ts",
        find: "      noteStatus(turn, replica, effect.role, effect.term);\n      return replica;",
        replace: `      noteStatus(turn, replica, effect.role, effect.term);
      if (effect.role === "leader") return replica;
      for (const { callers } of replica.pending) {
        for (const caller of callers) fail(turn, caller, staleCommand());
      }
      return { ...replica, pending: [] };`,
      },
      {
        file: "engine/region/drive.ts",
        find: 'import { dropProposal, noteProposed, type Proposal } from "./propose.ts";',
        replace: `import { staleCommand } from "./errors.ts";
import { dropProposal, fail, noteProposed, type Proposal } from "./propose.ts";`,
      },
    ],
    scenarios: ["deposed-leaders", "partitions", "one-way-partitions", "crash-storm"],
  },
  {
    id: "S03",
    name: "a compaction's input tables are deleted before its manifest edit is durable",
    source: "CockroachDB #36414, #114191",
    tier: 2,
    edits: [
      {
        file: "engine/storage/lsm/results.ts",
        find: "      ...tree,\n      compactions: compactions.map((running) =>",
        replace: `      ...tree,
      obsolete: [
        ...tree.obsolete,
        ...compactions.flatMap(({ ticket: other, merge }) =>
          other === ticket ? merge.leaving.map(({ number }) => number) : [],
        ),
      ],
      compactions: compactions.map((running) =>`,
      },
      {
        file: "engine/storage/lsm-scheduler/work.ts",
        find: "compactions.some(({ merge }) => merge",
        replace: "compactions.some(({ merge, result }) => result === undefined && merge",
      },
    ],
    scenarios: ["mvcc-storage", "power-loss", "crash-storm"],
  },
  {
    id: "S04",
    name: "an applied index becomes durable before the applied data",
    source: "etcd #13766 (postmortem of 3.5)",
    tier: 1,
    edits: [
      {
        file: "engine/storage/lsm/manifest/next-edit.ts",
        find: "  applyStates: [],\n",
        replace:
          '  applyStates: now.layers.flatMap((layer) => (layer.type === "memtable" ? layer.applyStates : [])),\n',
      },
    ],
    scenarios: ["mvcc-storage", "power-loss", "crash-storm"],
  },
  {
    id: "S05",
    name: "a rewritten manifest has the applied indexes of the previous edit",
    source: "etcd #14685, #17780",
    tier: 2,
    edits: [
      {
        file: "engine/storage/lsm/manifest/manifest.ts",
        find: "encodeEdit(editOf(after), wire)",
        replace: "encodeEdit({ ...editOf(after), applyStates: editOf(facts).applyStates }, wire)",
      },
    ],
    scenarios: ["mvcc-storage", "power-loss", "crash-storm"],
  },
  {
    id: "S07",
    name: "a start removes received tables that only the log names",
    source: "TiKV #11746, #15292",
    tier: 2,
    edits: [
      {
        file: "engine/storage/open.ts",
        find: "repairs(replay, manifest, files, named, marker);",
        replace: "repairs(replay, manifest, files, tablesNamed(facts, []), marker);",
      },
    ],
    scenarios: ["mvcc-storage", "struck-snapshots"],
  },
  {
    id: "S08",
    name: "an incoming snapshot reuses the files of the previous one, which are still in use",
    source: "etcd #18055",
    tier: 1,
    edits: [
      {
        file: "engine/region/restore-snapshot.ts",
        find: "    incoming: undefined,\n    damaged: undefined,\n",
        replace: "    damaged: undefined,\n",
      },
    ],
    scenarios: ["lagging-followers", "membership-churn", "rotting-disks"],
  },
  {
    id: "S12",
    name: "a snapshot is restored over a region that does not know yet that it was split",
    source: "TiKV #7027, #6366, #7002",
    tier: 3,
    edits: [
      {
        file: "engine/region/snapshot/overlap.ts",
        find: ".filter((other) => other.region.id !== region.id);",
        replace: ".slice(0, 0);",
      },
    ],
    scenarios: ["splits", "lagging-followers", "membership-churn"],
  },
  {
    id: "S14",
    name: "a partly written record is accepted as complete",
    source: "etcd #6378",
    tier: 1,
    edits: [
      {
        file: "engine/storage/frame.ts",
        find: "  if (crcOf(bytes, start, end, seed) !== readU32(bytes, offset + 4)) {\n",
        replace:
          "  if (end < start && crcOf(bytes, start, end, seed) !== readU32(bytes, offset + 4)) {\n",
      },
    ],
    scenarios: ["mvcc-storage", "power-loss", "crash-storm"],
  },
  {
    id: "S15",
    name: "records are appended behind a torn tail",
    source: "mysticeti #219; raft-engine #344",
    tier: 1,
    edits: [
      {
        file: "engine/storage/open.ts",
        find: '    if (replay.torn) operations.push({ type: "truncate", file, size: last.size });\n',
        replace: "",
      },
    ],
    scenarios: ["mvcc-storage"],
  },
  {
    id: "S16",
    name: "reads skip a flushing memtable before its tables are in the version",
    source: "TiKV #17645",
    tier: 2,
    edits: [
      {
        file: "engine/storage/state.ts",
        find: "  layers: tree.layers,",
        replace: '  layers: tree.flush.type === "ready" ? tree.layers.slice(0, -1) : tree.layers,',
      },
    ],
    scenarios: ["mvcc-storage", "slow-disks", "one-slow-disk"],
  },
  {
    id: "S17",
    name: "a new log segment's name is not made durable",
    source: "etcd #6368",
    tier: 1,
    edits: [
      {
        file: "engine/storage/log/batch.ts",
        find: '    { type: "sync", file },\n    { type: "sync_directory" },\n  );',
        replace: '    { type: "sync", file },\n  );',
      },
      { file: "engine/storage/marker.ts", find: ', { type: "sync_directory" }]', replace: "]" },
    ],
    scenarios: ["mvcc-storage", "power-loss", "crash-storm"],
  },
  {
    id: "S31",
    name: "a restarted log continues behind the zeros of its last segment",
    source: "docs/design/storage.md#the-shared-log",
    tier: 1,
    edits: [
      {
        file: "engine/storage/log/replay.ts",
        find: "  replay.segments.push({ number, size: end });",
        replace: "  replay.segments.push({ number, size: end < written ? end : bytes.length });",
      },
    ],
    scenarios: ["mvcc-storage", "power-loss", "crash-storm"],
  },
  ...STORAGE_BUGS,
  ...CONNECTION_BUGS,
  ...ARGUMENT_BUGS,
  ...COLLECTION_BUGS,
  ...PASSING_FAULT_BUGS,
  ...GUARANTEE_BUGS,
  ...TRANSACTION_BUGS,
  ...LOCK_BUGS,
  ...SERIALIZABLE_BUGS,
  ...PLACEMENT_BUGS,
  ...LOOKUP_BUGS,
  ...MERGE_BUGS,
  ...RESOURCE_BUGS,
  ...RECOVERY_BUGS,
  ...PUSH_DOWN_BUGS,
  ...WHOLE_TABLE_BUGS,
  ...GC_ROUND_BUGS,
  ...BACKUP_BUGS,
  ...APPLICATION_BUGS,
  ...OTHER_CLIENT_BUGS,
  ...PROTECTION_BUGS,
  ...FEED_BUGS,
  ...PROTOCOL_BUGS,
  ...READ_BUGS,
  ...RANGE_CALL_BUGS,
  ...REQUEST_PATH_BUGS,
  ...BURST_BUGS,
  ...OVERLOAD_BUGS,
  ...BOOKKEEPING_BUGS,
  ...BOUND_BUGS,
  ...OPERATION_BUGS,
  ...RELEASED_BUGS,
  ...COST_BUGS,
];
