/**
 * Bugs that the simulator found (scenarios/regressions/README.md) and its own false alarms, with
 * edits that undo their fixes. `--replay` checks that the schedule or the unit test of each still
 * fails with its edits.
 */
import type { Edit, PlantedBug } from "./bug.ts";

/** `id` names the schedule, or the entry in `unit-tests.ts`. */
const found = (id: string, name: string, scenario: string, ...edits: Edit[]): PlantedBug => ({
  id,
  name,
  source: "Rutile",
  tier: 3,
  edits,
  scenarios: [scenario],
});

export const FOUND_BUGS: readonly PlantedBug[] = [
  found("deaf-candidate", "a granted vote draws no new election timeout", "swarm-transactions", {
    file: "engine/raft/election.ts",
    find: 'drawTimeout(turn);\n    hold(turn, from, { type: "vote_response"',
    replace:
      'draft.electionAtMs = turn.now + draft.timeoutMs;\n    hold(turn, from, { type: "vote_response"',
  }),
  found(
    "expired-policy",
    "a store without a current access policy keeps its clients",
    "swarm-keyspaces",
    {
      file: "engine/access/verdict.ts",
      find: "notLeader: NotLeader.make() }",
      replace: "notLeader: NotLeader && undefined }",
    },
  ),
  found("only-voter", "a restarted only voter elects itself at once", "rearrangements", {
    file: "engine/raft/lease.ts",
    find: "return index > state.commit || !isSoleVoter(",
    replace: "return index < 0 || !isSoleVoter(",
  }),
  found("unprobed-copy", "a leader without data probes no member that has some", "lost-quorums", {
    file: "engine/raft/snapshot.ts",
    find: "draft.dataLost ? draft.log.base : peer.matched;",
    replace: "peer.matched;",
  }),
  found("wide-snapshot", "a snapshot holds more than its region's range", "late-handovers", {
    file: "engine/region/snapshot/head.ts",
    find: "tables.every((table) => liesWithin(",
    replace: "tables.length >= 0 || tables.every((table) => liesWithin(",
  }),
  found(
    "dozing-voter",
    "a replica is replaced while its vote is being written",
    "late-handovers",
    {
      file: "engine/store/replicas/membership.ts",
      find: " && raft.writes.length === 0;",
      replace: ";",
    },
    {
      file: "engine/raft/start.ts",
      find: "draft.ticket = early.ticket;",
      replace: "if (early.ticket >= 0) return draft;",
    },
  ),
  found(
    "tombstone-voters",
    "an operator gives the quorum to removed stores",
    "unsafe-recovery",
    {
      file: "engine/placement/admin/operators.ts",
      find: "2 * removed.length >= voters.length",
      replace: "removed.length > voters.length",
    },
    {
      file: "engine/placement/schedule/operators/progress.ts",
      find: "2 * step.voters.filter((store) => isGone(store) || hasFailed(store)).length >=\n      step.voters.length",
      replace: "false",
    },
  ),
  found("whole-learners", "no learner is promoted where no voter has its data", "lost-quorums", {
    file: "engine/raft/membership.ts",
    find: "matched >= draft.commit);",
    replace: "matched < 0);",
  }),
  found(
    "detached-leader",
    "false alarm: a leader calls PD and steps down in one tick",
    "unsafe-recovery",
    {
      file: "sim/checkers/resources/store-work.ts",
      find: "const leads = [before, after].some(",
      replace: "const leads = [after].some(",
    },
  ),
  found(
    "hidden-damage",
    "false alarm: the audit is the first to read a damaged table",
    "lost-quorums",
    {
      file: "sim/liveness/phase.ts",
      find: "excused(world, besidesClients(world));",
      replace: "",
    },
  ),
  found(
    "passed-lock",
    "false alarm: a flashback begins over the locks of a committed transaction",
    "flashbacks",
    {
      file: "sim/workloads/flashback.ts",
      find: "await untilDone(caller, () => commitRest(caller));",
      replace: "",
    },
  ),
  found(
    "staged-uploads",
    "false alarm: uploads count as garbage before they expire",
    "table-ingestion",
    {
      file: "sim/liveness/leaks.ts",
      find: "(uploading.includes(store) ? UPLOAD_S : 0)",
      replace: "0",
    },
  ),
  found("empty-segment", "a log whose first segment is empty does not open", "mvcc-storage", {
    file: "engine/storage/log/replay.ts",
    find: "    replay.chain = header.chain;\n",
    replace: "",
  }),
  found(
    "unreported-region",
    "false alarm: a region is lost before PD has heard of it",
    "lost-quorums",
    {
      file: "sim/liveness/exemptions/exemption.ts",
      find: " ?? unreportedAt(world, of.start);",
      replace: ";",
    },
  ),
  found("full-learner", "a learner on a full store blocks its region's repair", "scheduler", {
    file: "engine/placement/schedule/checkers/full-stores.ts",
    find: "if (!isLearner(peer) || !isBlocked(context, info, peer)) return false;",
    replace: "if (isLearner(peer) || peer.id >= 0) return false;",
  }),
  found("full-voter", "a pending voter on a full store is never replaced", "scheduler", {
    file: "engine/placement/schedule/checkers/full-stores.ts",
    find: "if (blocked.length === 0) return",
    replace: "if (blocked.length >= 0) return",
  }),
  found("unlimited-replicas", "PutClusterConfig accepts any number of replicas", "scheduler", {
    file: "engine/placement/calls/cluster.ts",
    find: "if (count > MAX_REPLICAS)",
    replace: "if (count < -MAX_REPLICAS)",
  }),
  found("unchecked-tail", "a snapshot's CRC covers an unchecked read of an index", "mvcc-storage", {
    file: "engine/storage/lsm/jobs/checksum.ts",
    find: "if (!readSectionsOf(held, meta).ok) return undefined;",
    replace: "",
  }),
  found("forgotten-learner", "a store without hibernation counts as dead", "raft-groups", {
    file: "engine/store/leases/polls.ts",
    find: 'if (type !== "hibernate_request") return;',
    replace: 'if (type !== "hibernate_request" || to > 0) return;',
  }),
  found("replaced-promotion", "a learner with the best log never campaigns", "raft-groups", {
    file: "engine/raft/election.ts",
    find: ">= LEARNER_TIMEOUTS * config.electionMs",
    replace: ">= LEARNER_TIMEOUTS * Infinity",
  }),
  found("collected-rollback", "GC removes a rollback exactly at the safe point", "mvcc-storage", {
    file: "engine/mvcc/gc.ts",
    find: "commitTs === safePoint && (",
    replace: "commitTs > safePoint && (",
  }),
  found("brief-support", "false alarm: a follower hibernates within one step", "raft-groups", {
    file: "sim/checkers/published/support.ts",
    find: ".slice(0, sent.indexOf(response))",
    replace: ".slice(0, 0)",
  }),
  found("quarantined-commit", "false alarm: a leader finds damage as it commits", "rare-states", {
    file: "sim/checkers/archiving.ts",
    find: "archiveEntries(applier, last);",
    replace: "",
  }),
  found("lagging-successor", "a demoted leader ignores the entries in flight", "rare-states", {
    file: "engine/raft/membership.ts",
    find: "for (const { peer, matched, next } of peers)",
    replace: "for (const { peer, matched, matched: next } of peers)",
  }),
  found("early-quarantine", "a quarantine is recorded before an earlier split", "rare-states", {
    file: "engine/store/disk/io.ts",
    find: '"quarantine_with_flush"',
    replace: '"quarantine"',
  }),
  found("frozen-feed", "a watch keeps subscribing at a store that is down", "change-feed", {
    file: "client/core/feed/consumer.ts",
    find: "cluster.regions.turnFrom(connection.store);",
    replace: "",
  }),
  found("probed-commit", "a poll is not recorded for a peer that is probed", "raft-groups", {
    file: "engine/raft/quiescence.ts",
    find: "({ commitSent }) => commitSent >= state.commit",
    replace: '(peer) => peer.state !== "replicate" || peer.commitSent >= state.commit',
  }),
  found("displaced-entries", "uncommitted entries are rewritten again and again", "rare-states", {
    file: "engine/store/space/log-limit.ts",
    find: "4 * turn.replicas.logBytes",
    replace: "4 * turn.flow.raftBytes",
  }),
  found("forgotten-locks", "a quarantined leader confirms a follower's read", "raft-groups", {
    file: "engine/raft/reads.ts",
    find: "if (dataLost && commit < log.last)",
    replace: "if (dataLost && commit > log.last)",
  }),
  found("empty-repair", "a replica repaired at its flushed index restarts empty", "raft-groups", {
    file: "engine/region/restore-snapshot.ts",
    find: "if (metadata.index === replica.applied)",
    replace: "if (metadata.index < replica.applied)",
  }),
  found("repeated-wake", "false alarm: a repeated wake-up counts as served", "raft-groups", {
    file: "sim/checkers/progress/starvation.ts",
    find: 'entry.reason === "election" ? entry : "wake-up"',
    replace: "entry",
  }),
  found(
    "fenced-put",
    "false alarm: a put behind its GC fence counts as readable",
    "transaction-stories",
    {
      file: "sim/checkers/version-archive.ts",
      find: "return gcFence === 0n || gcFence > safePoint;",
      replace: "return gcFence >= 0n;",
    },
  ),
  found("pinned-definition", "a cached definition refuses a put after a deletion", "collections", {
    file: "client/core/collections/relied-definitions.ts",
    find: "earlier.readTs < this.#parts.startTs",
    replace: "earlier.readTs < 0n",
  }),
  found("unread-page", "an export takes an unreadable page for the log's end", "mvcc-storage", {
    file: "engine/storage/log/intact-batches.ts",
    find: "isTorn ? bytes.length : end + FRAME_BYTES",
    replace: "isTorn ? bytes.length : end",
  }),
  found("ignored-split", "a split that cannot happen holds back a repair", "balancing", {
    file: "engine/placement/schedule/operators/progress.ts",
    find: "sinceMs >= SPLIT_BEFORE_REPAIR_MS",
    replace: "sinceMs >= Infinity",
  }),
];
