/** The planted bugs of membership: changes, learners, joint configurations, and their records. */
import type { PlantedBug } from "./bug.ts";

export const MEMBERSHIP_BUGS: readonly PlantedBug[] = [
  {
    id: "R02",
    name: "a new leader changes members before it has committed anything in its term",
    source: "Ongaro, raft-dev 2015; AxonIQ #120",
    tier: 3,
    edits: [
      {
        file: "engine/raft/membership.ts",
        find: "} else if (draft.commit < draft.termStart || draft.applied < current.index) {",
        replace: "} else if (draft.applied < current.index) {",
      },
    ],
    scenarios: ["raft-groups", "brief-stays"],
  },
  {
    id: "R03",
    name: "a new leader uses its applied configuration instead of the latest in its log",
    source: "NuRaft #67; RedisLabs/raft #62",
    tier: 2,
    edits: [
      {
        file: "engine/raft/election.ts",
        find: '  draft.role = "leader";\n  draft.leader = id;\n',
        replace: `  draft.history = rolledBack(draft.history, draft.applied);
  draft.role = "leader";
  draft.leader = id;
`,
      },
      {
        file: "engine/raft/election.ts",
        find: 'import { inForce, isVoter, members } from "./configuration.ts";',
        replace: 'import { inForce, isVoter, members, rolledBack } from "./configuration.ts";',
      },
    ],
    scenarios: ["raft-groups", "rearrangements", "membership-churn"],
  },
  {
    id: "R04",
    name: "truncating the log's first configuration change does not restore the earlier configuration",
    source: "ScyllaDB #30984, #31257",
    tier: 2,
    edits: [
      {
        file: "engine/raft/configuration.ts",
        find: "  while (count > 1 && history[count - 1]!.index > last) count -= 1;",
        replace: "  while (count > 2 && history[count - 1]!.index > last) count -= 1;",
      },
    ],
    scenarios: ["raft-groups", "rearrangements", "membership-churn"],
  },
  {
    id: "R09",
    name: "a learner that does not know of its promotion yet refuses to vote",
    source: "etcd-io/raft abb533c",
    tier: 2,
    edits: [
      {
        file: "engine/raft/election.ts",
        find: "  const { pre } = m;\n",
        replace: `  const { pre } = m;
  if (inForce(draft.history).configuration.learners.includes(draft.config.id)) {
    send(turn, from, { type: "vote_response", term: draft.term, pre, granted: false });
    return;
  }
`,
      },
    ],
    scenarios: ["raft-groups", "rearrangements", "membership-churn"],
  },
  {
    id: "R10",
    name: "a peer that restarts in a joint configuration requires only one of the two majorities",
    source: "etcd-io/raft e515a67",
    tier: 2,
    edits: [
      {
        file: "engine/store/open.ts",
        find: "      configuration: configurationOf(known.region),\n",
        replace: "      configuration: { ...configurationOf(known.region), outgoing: [] },\n",
      },
      {
        file: "engine/raft/snapshot.ts",
        find: "  draft.history = [{ index, configuration }, ...later];",
        replace:
          "  draft.history = [{ index, configuration: { ...configuration, outgoing: [] } }, ...later];",
      },
    ],
    scenarios: ["raft-groups", "rearrangements"],
  },
  {
    id: "R12",
    name: "a peer that is no longer a voter campaigns after a late TimeoutNow",
    source: "etcd-io/raft 816fc51; CockroachDB #8535",
    tier: 2,
    edits: [
      {
        file: "engine/raft/election.ts",
        find: `  if (!isCurrent(turn, from, m)) return reject(turn, from, m, "stale_transfer");
  // A leader never transfers to a peer that is being removed.
  const isEligible = isVoter(inForce(draft.history).configuration, draft.config.id);
  if (!isEligible || !mayCampaign(turn)) return reject(turn, from, m, "cannot_campaign");
  campaign(turn, m.sentAt);`,
        replace:
          '  if (isCurrent(turn, from, m) && draft.role === "follower") campaign(turn, m.sentAt);',
      },
      {
        file: "engine/raft/transfer.ts",
        find: "  return draft.heardTerm === draft.term && m.sentAt >= draft.heardSentAt;",
        replace: "  return draft.heardTerm === draft.term && m.term === draft.term;",
      },
    ],
    scenarios: ["late-removals"],
  },
  {
    id: "R24",
    name: "a pre-candidate counts the votes of removed peers",
    source: "openraft #1796",
    tier: 2,
    edits: [
      {
        file: "engine/raft/election.ts",
        find: "  switch (tally(inForce(draft.history).configuration, draft.votes)) {\n",
        replace: `  const isAsking = draft.role === "pre_candidate";
  const asked = isAsking ? draft.history[0]! : inForce(draft.history);
  switch (tally(asked.configuration, draft.votes)) {
`,
      },
    ],
    scenarios: ["raft-groups", "rearrangements", "membership-churn"],
  },
  {
    id: "M07",
    name: "destroying an uninitialized replica makes its store forget earlier removals",
    source: "TiKV #10533, #11457",
    tier: 3,
    edits: [
      {
        file: "engine/region/destroy.ts",
        find: "    region,\n    peer: replica.peer.id,\n",
        replace: "    region,\n    peer: isInitialized(replica.region) ? replica.peer.id : 0,\n",
      },
    ],
    scenarios: ["raft-groups", "brief-stays"],
  },
  {
    id: "M08",
    name: "a replica that has missed its removal stays if no former peer is left to tell it",
    source: "TiKV #15919, #16111",
    tier: 2,
    edits: [
      {
        file: "engine/store/replicas/membership.ts",
        find: "  turn.replicas.put(withReplica(replica, { reportedAt: now }));\n  askMembership(turn, region);\n",
        replace:
          '  turn.replicas.put(withReplica(replica, { reportedAt: now }));\n  if (replica.raft.role === "leader") askMembership(turn, region);\n',
      },
    ],
    scenarios: ["raft-groups", "brief-stays", "rearrangements"],
  },
  {
    id: "W02",
    name: "a promotion that is replayed at a start does not update the region's peers",
    source: "etcd #19557, #21694",
    tier: 2,
    edits: [
      {
        file: "engine/region/members.ts",
        find: "    peers: peersUnder(configuration, known),\n",
        replace: `    peers: peersUnder(configuration, known).map((peer) => {
      const before = peerById(replica.region, peer.id as PeerId);
      return turn.replaying && before !== undefined ? before : peer;
    }),
`,
      },
    ],
    scenarios: ["raft-groups", "rearrangements", "membership-churn"],
  },
];
