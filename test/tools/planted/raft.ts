/** The planted bugs of Raft: elections, replication, reads, leases. */
import type { PlantedBug } from "./bug.ts";

const STORMS = ["crash-storm", "deposed-leaders", "partitions", "one-way-partitions", "power-loss"];

export const RAFT_BUGS: readonly PlantedBug[] = [
  {
    id: "R01",
    name: "an entry of an earlier term is committed by counting replicas",
    source: "Raft paper, figure 8; LogCabin #44",
    tier: 2,
    edits: [
      {
        file: "engine/raft/replication.ts",
        find: "if (index <= draft.commit || logs.termAt(log, index) !== draft.term) return;",
        replace: "if (index <= draft.commit || logs.termAt(log, index) === undefined) return;",
      },
    ],
    scenarios: ["raft-groups", ...STORMS],
  },
  {
    id: "R06",
    name: "a message of an earlier term is dropped without a response",
    source: "etcd #8334, #9586, #10355; raft-rs #84",
    tier: 1,
    edits: [
      {
        file: "engine/raft/step.ts",
        find: "if (m.term < draft.term) return answerEarlierTerm(turn, from, m);",
        replace: `if (m.term < draft.term) {
    if (m.type === "read_index_request") answerEarlierTerm(turn, from, m);
    return;
  }`,
      },
    ],
    scenarios: ["raft-groups", "deposed-leaders", "one-way-partitions"],
  },
  {
    id: "R07",
    name: "a leader without a quorum does not step down, so its followers refuse other candidates",
    source: "openraft #2080; Cloudflare 2020; OmniPaxos",
    tier: 2,
    edits: [
      {
        file: "engine/raft/step.ts",
        find: "  if (now - quorumHeardMs(draft, now) >= electionMs + graceMs) {",
        replace: "  if (now - quorumHeardMs(draft, now) >= electionMs * 2 ** 30) {",
      },
    ],
    scenarios: ["raft-groups", "bridge-partitions", "one-way-partitions", "deposed-leaders"],
  },
  {
    id: "R13",
    name: "a new leader answers a read index before it has committed anything",
    source: "etcd #12680; TiKV #6340, #9239",
    tier: 1,
    edits: [
      {
        file: "engine/raft/reads.ts",
        find: "if (reads.waiting.length === 0 || draft.commit < draft.termStart) return false;",
        replace: "if (reads.waiting.length === 0) return false;",
      },
    ],
    scenarios: ["raft-groups", ...STORMS],
  },
  {
    id: "R14",
    name: "reads share a request number, so an old response confirms a later read",
    source: "etcd #20418 (etcd-io/raft #397); TiKV #5213",
    tier: 3,
    edits: [
      {
        file: "engine/raft/reads.ts",
        find: "  const round = reads.round + 1;\n",
        replace: `  const round = 1;
  draft.peers = draft.peers.map((peer) => ({ ...peer, round: 0 }));
`,
      },
    ],
    scenarios: ["raft-groups", "late-answers"],
  },
  {
    id: "R25",
    name: "a leader answers a follower's read under a lease that has expired",
    source: "Raft thesis, section 6.4",
    tier: 1,
    edits: [
      {
        file: "engine/raft/reads.ts",
        find: "const leased = leaseReadIndex(turn.draft, turn.leaseNow);",
        replace: "const leased = leaseReadIndex(turn.draft, 0);",
      },
    ],
    scenarios: ["raft-groups", ...STORMS],
  },
  {
    id: "R16",
    name: "the stored commit index falls back to the end of the last batch of applied entries",
    source: "etcd-io/raft 8ecce32; CockroachDB #28918",
    tier: 1,
    edits: [
      {
        file: "engine/raft/writing.ts",
        find: "return { term: turn.draft.term, vote: turn.draft.vote, commit: turn.draft.commit };",
        replace:
          "return { term: turn.draft.term, vote: turn.draft.vote, commit: turn.draft.handedOut };",
      },
    ],
    scenarios: STORMS,
  },
  {
    id: "R17",
    name: "a leader counts its own entries before they are durable",
    source: "etcd #14370; etcd-io/raft 437bcb8",
    tier: 1,
    edits: [
      {
        file: "engine/raft/replication.ts",
        find: "if (voter === draft.config.id) return draft.durable;",
        replace: "if (voter === draft.config.id) return draft.log.last;",
      },
      {
        file: "engine/raft/applying.ts",
        find: "    state.commit > state.applied &&\n    state.durable > state.applied\n",
        replace: "    state.commit > state.applied\n",
      },
      {
        file: "engine/raft/applying.ts",
        find: "const to = minIndex(draft.commit, draft.durable);",
        replace: "const to = minIndex(draft.commit, draft.log.last);",
      },
    ],
    scenarios: ["raft-groups", "power-loss", "crash-storm"],
  },
  {
    id: "R18",
    name: "the term of a compacted entry is taken for 0, and 0 matches a missing one",
    source: "etcd-io/raft 76f1249",
    tier: 2,
    edits: [
      {
        file: "engine/raft/replication.ts",
        find: "  const previousTerm = logs.termAt(draft.log, previous);\n",
        replace:
          "  const previousTerm = logs.termAt(draft.log, previous) ?? (maxBytes === 0 ? (0 as never) : undefined);\n",
      },
      {
        file: "engine/raft/following.ts",
        find: "} else if (logs.termAt(draft.log, m.previousIndex) !== m.previousTerm) {",
        replace: "} else if ((logs.termAt(draft.log, m.previousIndex) ?? 0) !== m.previousTerm) {",
      },
    ],
    scenarios: ["raft-groups", "lagging-followers", "deposed-leaders"],
  },
  {
    id: "R21",
    name: "a follower acknowledges its whole log instead of what was verified",
    source: "CCF, found by trace validation; CCF #5674",
    tier: 1,
    edits: [
      {
        file: "engine/raft/following.ts",
        find: "  accept(turn, from, last, m.sentAt);\n",
        replace: "  accept(turn, from, draft.log.last, m.sentAt);\n",
      },
      // Harmless by itself: whether logs agree is asked before anything is sent. Elsewhere the
      // engine sends nothing that a follower could hold more than, so the slip alone would do no
      // harm.
      {
        file: "engine/raft/replication.ts",
        find: "if (!sendAppend(turn, at, config.maxAppendBytes)) return;",
        replace:
          'if (!sendAppend(turn, at, peer.state === "probe" ? 0 : config.maxAppendBytes)) return;',
      },
    ],
    scenarios: ["raft-groups", "deposed-leaders", "crash-storm"],
  },
  {
    id: "R22",
    name: "a non-voter does not persist its hard state",
    source: "TiKV #3572, #8381, #9579",
    tier: 3,
    edits: [
      {
        file: "engine/region/drive.ts",
        find: "    hardState: effect.hardState,\n",
        replace:
          "    hardState: replica.region.peers.some(({ id, role }) => id === replica.peer.id && role !== 1) ? effect.hardState : undefined,\n",
      },
    ],
    scenarios: ["raft-groups", "membership-churn", "splits"],
  },
  {
    id: "R23",
    name: "a restarted member votes at once, and forgets the lease it has granted",
    source: "TiKV #15035, #15085",
    tier: 2,
    edits: [
      {
        file: "engine/raft/start.ts",
        find: "const quietUntilMs = nowMs + config.electionMs;",
        replace: "const quietUntilMs = nowMs;",
      },
    ],
    scenarios: ["raft-groups", "deposed-leaders"],
  },
  {
    id: "R26",
    name: "the reject flag of an append response accepts any value",
    source: "a guard that no seed had needed",
    tier: 1,
    edits: [
      {
        file: "engine/raft/codec.ts",
        find: "const [, , index, rejected, hintIndex, hintTerm, sentAt] = tuple;",
        replace:
          "const [, , index, flag, hintIndex, hintTerm, sentAt] = tuple;\n  const rejected = flag !== false;",
      },
    ],
    scenarios: ["raft-groups"],
  },
  {
    id: "R27",
    name: "a store serves requests before its recovered state is durable",
    source: "a guard that no seed had needed",
    tier: 1,
    edits: [
      {
        file: "engine/store/admission/checks.ts",
        find: "if (identity === undefined || !turn.disk.opened) {",
        replace: "if (identity === undefined) {",
      },
    ],
    scenarios: ["raft-groups"],
  },
  {
    id: "R28",
    name: "a leader executes an operator that is meant for a later version of its region",
    source: "a guard that no seed had needed",
    tier: 1,
    edits: [
      {
        file: "engine/store/heartbeats/operators.ts",
        find: "meant.confVer !== confVer || meant.version !== version",
        replace: "meant.confVer !== confVer || meant.version < version",
      },
    ],
    scenarios: ["raft-groups"],
  },
];
