/** The planted bugs of region merge. M07 and M08 without a merge are in `membership.ts`. */
import type { PlantedBug } from "./bug.ts";

export const MERGE_BUGS: readonly PlantedBug[] = [
  {
    id: "M02",
    name: "a source rolls back after a timeout although its target can still commit",
    source: "TiKV #6584, #15242",
    tier: 2,
    edits: [
      {
        file: "engine/store/replicas/merges.ts",
        find: '  if (merge.phase === "sealed") return;\n',
        replace: "",
      },
      {
        file: "engine/region/merge-apply.ts",
        find: 'case "rollback":\n      if (merge?.phase !== "prepared") return replica;',
        replace: 'case "rollback":\n      if (merge === undefined) return replica;',
      },
    ],
    scenarios: ["raft-groups", "missed-merges"],
  },
  {
    id: "M03",
    name: "the leader of a prepared source still serves reads under its lease",
    source: "TiKV #8034, #3116",
    tier: 2,
    edits: [
      {
        file: "engine/region/merge-propose.ts",
        find: "  if (replica.merge === undefined) return undefined;",
        replace: "  if (replica.merge === undefined || /Get|Scan/.test(method)) return undefined;",
      },
    ],
    scenarios: ["raft-groups", "merges-transactions"],
  },
  {
    // Rutile's commit carries no entries. The edits add TiKV's catch-up, with its mistake.
    id: "M04",
    name: "a lagging source appends the entries in a commit without raising its term",
    source: "TiKV #11526",
    tier: 1,
    edits: [
      {
        file: "engine/region/merge-propose.ts",
        find: "  const appliedWrites =",
        replace: `  const lastTerm = turn.replicas.get(other.id as never)?.appliedTerm ?? 0;
  if (step === "commit") other = { ...other, flashbackStartTs: BigInt(lastTerm) };
  const appliedWrites =`,
      },
      {
        file: "engine/region/merge-apply.ts",
        find: "  return source === undefined || !isMergeFlushed(source);",
        replace: `  if (source !== undefined && source.raft.log.lastTerm < other.flashbackStartTs) {
    const { raft } = source;
    const term = Number(other.flashbackStartTs);
    const entry = { index: raft.log.last + 1, term, type: "normal", data: new Uint8Array() };
    const caughtUp = { ...raft, log: append(raft.log, [entry as never]) };
    turn.replicas.put(withReplica(source, { raft: caughtUp }));
    return true;
  }
  return source === undefined || !isMergeFlushed(source);`,
      },
      {
        file: "engine/region/merge-apply.ts",
        find: "import { destroy }",
        replace: "import { append } from '../raft/log.ts';\nimport { destroy }",
      },
    ],
    scenarios: ["missed-merges"],
  },
  {
    id: "M05",
    name: "a merge waits for the voters of the source and ignores its learners",
    source: "TiKV #4559",
    tier: 1,
    edits: [
      {
        file: "engine/store/replicas/merges.ts",
        find: "const peers = region.peers.map(peerIdOf);",
        replace: "const peers = source.configuration.voters;",
      },
      {
        file: "engine/store/replicas/merges.ts",
        find: "  return progress(raft).every(",
        replace: `  const { voters } = raft.history.at(-1)!.configuration;
  return progress(raft).filter(({ peer }) => voters.includes(peer)).every(`,
      },
    ],
    scenarios: ["raft-groups", "missed-merges"],
  },
  {
    id: "M08b",
    name: "a replica of a region that was merged away is never removed",
    source: "TiKV #15919, #16111",
    tier: 2,
    edits: [
      {
        file: "engine/store/replicas/stale.ts",
        find: "} else if (canLeave(turn, replica)) {",
        replace: "} else if (canLeave(turn, replica) && region.id < 0) {",
      },
    ],
    scenarios: ["raft-groups", "missed-merges"],
  },
  {
    id: "C05",
    name: "the target of a merge keeps its own max_ts for the keys of the source",
    source: "CockroachDB #83345; TiKV #8508",
    tier: 3,
    edits: [
      {
        file: "engine/store/timestamps/max-ts.ts",
        find: " && point.mergedAt === replica.mergedAt;",
        replace: ";",
      },
    ],
    scenarios: ["raft-groups", "merges-transactions"],
  },
  {
    id: "M09",
    name: "a merge asks for no flush, so it rolls back and is repeated until one happens anyway",
    source: "docs/design/simulator.md#rare-states",
    tier: 1,
    edits: [
      {
        file: "engine/store/replicas/merges.ts",
        find: "if (isReserved && !isFlushed) turn.wantsFreeze = true;",
        replace: "",
      },
    ],
    scenarios: ["rare-states"],
  },
];
