/**
 * Bugs that the simulator found (scenarios/regressions/README.md) and its own false alarms, with
 * edits that undo their fixes. `--replay` checks that the schedule or the unit test of each still
 * fails with its edits.
 */
import { bugsWith, type PlantedBug } from "./bug.ts";

const bug = bugsWith({ source: "Rutile", tier: 3, scenarios: ["raft-groups"] });

export const FOUND_BUGS: readonly PlantedBug[] = [
  bug("deaf-candidate", "a granted vote draws no new election timeout", {
    scenarios: ["swarm-transactions"],
    file: "engine/raft/election.ts",
    find: 'drawTimeout(turn);\n    hold(turn, from, { type: "vote_response"',
    replace:
      'draft.electionAtMs = turn.now + draft.timeoutMs;\n    hold(turn, from, { type: "vote_response"',
  }),
  bug("expired-policy", "a store without a current access policy keeps its clients", {
    scenarios: ["swarm-keyspaces"],
    file: "engine/access/verdict.ts",
    find: "notLeader: NotLeader.make() }",
    replace: "notLeader: NotLeader && undefined }",
  }),
  bug("only-voter", "a restarted only voter elects itself at once", {
    scenarios: ["rearrangements"],
    file: "engine/raft/lease.ts",
    find: "return index > state.commit || !isSoleVoter(",
    replace: "return index < 0 || !isSoleVoter(",
  }),
  bug("unprobed-copy", "a leader without data probes no member that has some", {
    scenarios: ["lost-quorums"],
    file: "engine/raft/snapshot.ts",
    find: "draft.dataLost ? draft.log.base : peer.matched;",
    replace: "peer.matched;",
  }),
  bug("wide-snapshot", "a snapshot holds more than its region's range", {
    scenarios: ["late-handovers"],
    file: "engine/region/snapshot/head.ts",
    find: "tables.every((table) => liesWithin(",
    replace: "tables.length >= 0 || tables.every((table) => liesWithin(",
  }),
  bug("dozing-voter", "a replica is replaced while its vote is being written", {
    scenarios: ["late-handovers"],
    file: "engine/store/replicas/membership.ts",
    find: " && raft.writes.length === 0;",
    replace: ";",
    also: [
      {
        file: "engine/raft/start.ts",
        find: "draft.ticket = early.ticket;",
        replace: "if (early.ticket >= 0) return draft;",
      },
    ],
  }),
  bug("tombstone-voters", "an operator gives the quorum to removed stores", {
    scenarios: ["unsafe-recovery"],
    file: "engine/placement/admin/operators.ts",
    find: "2 * removed.length >= voters.length",
    replace: "removed.length > voters.length",
    also: [
      {
        file: "engine/placement/schedule/operators/progress.ts",
        find: "2 * step.voters.filter((store) => isGone(store) || hasFailed(store)).length >=\n      step.voters.length",
        replace: "false",
      },
    ],
  }),
  bug("whole-learners", "no learner is promoted where no voter has its data", {
    scenarios: ["lost-quorums"],
    file: "engine/raft/membership.ts",
    find: "matched >= draft.commit);",
    replace: "matched < 0);",
  }),
  bug("detached-leader", "false alarm: a leader calls PD and steps down in one tick", {
    scenarios: ["unsafe-recovery"],
    file: "sim/checkers/resources/store-work.ts",
    find: "const leads = [before, after].some(",
    replace: "const leads = [after].some(",
  }),
  bug("hidden-damage", "false alarm: the audit is the first to read a damaged table", {
    scenarios: ["lost-quorums"],
    file: "sim/liveness/phase.ts",
    find: "excused(world, besidesClients(world));",
    replace: "",
  }),
  bug("passed-lock", "false alarm: a flashback begins over the locks of a committed transaction", {
    scenarios: ["flashbacks"],
    file: "sim/workloads/flashback.ts",
    find: "await untilDone(caller, () => commitRest(caller));",
    replace: "",
  }),
  bug("staged-uploads", "false alarm: uploads count as garbage before they expire", {
    scenarios: ["table-ingestion"],
    file: "sim/liveness/leaks.ts",
    find: "(uploading.includes(store) ? UPLOAD_S : 0)",
    replace: "0",
  }),
  bug("empty-segment", "a log whose first segment is empty does not open", {
    scenarios: ["mvcc-storage"],
    file: "engine/storage/log/replay.ts",
    find: "    replay.chain = header.chain;\n",
    replace: "",
  }),
  bug("unreported-region", "false alarm: a region is lost before PD has heard of it", {
    scenarios: ["lost-quorums"],
    file: "sim/liveness/exemptions/exemption.ts",
    find: " ?? unreportedAt(world, of.start);",
    replace: ";",
  }),
  bug("full-learner", "a learner on a full store blocks its region's repair", {
    scenarios: ["scheduler"],
    file: "engine/placement/schedule/checkers/full-stores.ts",
    find: "if (!isLearner(peer) || !isBlocked(context, info, peer)) return false;",
    replace: "if (isLearner(peer) || peer.id >= 0) return false;",
  }),
  bug("full-voter", "a pending voter on a full store is never replaced", {
    scenarios: ["scheduler"],
    file: "engine/placement/schedule/checkers/full-stores.ts",
    find: "if (blocked.length === 0) return",
    replace: "if (blocked.length >= 0) return",
  }),
  bug("unlimited-replicas", "PutClusterConfig accepts any number of replicas", {
    scenarios: ["scheduler"],
    file: "engine/placement/calls/cluster.ts",
    find: "if (count > MAX_REPLICAS)",
    replace: "if (count < -MAX_REPLICAS)",
  }),
  bug("unchecked-tail", "a snapshot's CRC covers an unchecked read of an index", {
    scenarios: ["mvcc-storage"],
    file: "engine/storage/lsm/jobs/checksum.ts",
    find: "if (!readSectionsOf(held, meta).ok) return undefined;",
    replace: "",
  }),
  bug("forgotten-learner", "a store without hibernation counts as dead", {
    file: "engine/store/leases/polls.ts",
    find: 'if (type !== "hibernate_request") return;',
    replace: 'if (type !== "hibernate_request" || to > 0) return;',
  }),
  bug("replaced-promotion", "a learner with the best log never campaigns", {
    file: "engine/raft/election.ts",
    find: ">= LEARNER_TIMEOUTS * config.electionMs",
    replace: ">= LEARNER_TIMEOUTS * Infinity",
  }),
  bug("collected-rollback", "GC removes a rollback exactly at the safe point", {
    scenarios: ["mvcc-storage"],
    file: "engine/mvcc/gc.ts",
    find: "commitTs === safePoint && (",
    replace: "commitTs > safePoint && (",
  }),
  bug("brief-support", "false alarm: a follower hibernates within one step", {
    file: "sim/checkers/published/support.ts",
    find: ".slice(0, sent.indexOf(response))",
    replace: ".slice(0, 0)",
  }),
  bug("quarantined-commit", "false alarm: a leader finds damage as it commits", {
    scenarios: ["rare-states"],
    file: "sim/checkers/archiving.ts",
    find: "archiveEntries(applier, last);",
    replace: "",
  }),
  bug("lagging-successor", "a demoted leader ignores the entries in flight", {
    scenarios: ["rare-states"],
    file: "engine/raft/membership.ts",
    find: "for (const { peer, matched, next } of peers)",
    replace: "for (const { peer, matched, matched: next } of peers)",
  }),
  bug("early-quarantine", "a quarantine is recorded before an earlier split", {
    scenarios: ["rare-states"],
    file: "engine/store/disk/io.ts",
    find: '"quarantine_with_flush"',
    replace: '"quarantine"',
  }),
  bug("frozen-feed", "a watch keeps subscribing at a store that is down", {
    scenarios: ["change-feed"],
    file: "client/core/feed/consumer.ts",
    find: "cluster.regions.turnFrom(connection.store);",
    replace: "",
  }),
  bug("probed-commit", "a poll is not recorded for a peer that is probed", {
    file: "engine/raft/quiescence.ts",
    find: "({ commitSent }) => commitSent >= state.commit",
    replace: '(peer) => peer.state !== "replicate" || peer.commitSent >= state.commit',
  }),
  bug("displaced-entries", "uncommitted entries are rewritten again and again", {
    scenarios: ["rare-states"],
    file: "engine/store/space/log-limit.ts",
    find: "4 * turn.replicas.logBytes",
    replace: "4 * turn.flow.raftBytes",
  }),
  bug("forgotten-locks", "a quarantined leader confirms a follower's read", {
    file: "engine/raft/reads.ts",
    find: "if (dataLost && commit < log.last)",
    replace: "if (dataLost && commit > log.last)",
  }),
  bug("empty-repair", "a replica repaired at its flushed index restarts empty", {
    file: "engine/region/restore-snapshot.ts",
    find: "if (metadata.index === replica.applied)",
    replace: "if (metadata.index < replica.applied)",
  }),
  bug("repeated-wake", "false alarm: a repeated wake-up counts as served", {
    file: "sim/checkers/progress/starvation.ts",
    find: 'entry.reason === "election" ? entry : "wake-up"',
    replace: "entry",
  }),
  bug("fenced-put", "false alarm: a put behind its GC fence counts as readable", {
    scenarios: ["transaction-stories"],
    file: "sim/checkers/version-archive.ts",
    find: "return gcFence === 0n || gcFence > safePoint;",
    replace: "return gcFence >= 0n;",
  }),
  bug("pinned-definition", "a cached definition refuses a put after a deletion", {
    scenarios: ["collections"],
    file: "client/core/collections/relied-definitions.ts",
    find: "earlier.readTs < this.#parts.startTs",
    replace: "earlier.readTs < 0n",
  }),
  bug("unread-page", "an export takes an unreadable page for the log's end", {
    scenarios: ["mvcc-storage"],
    file: "engine/storage/log/intact-batches.ts",
    find: "isTorn ? bytes.length : end + FRAME_BYTES",
    replace: "isTorn ? bytes.length : end",
  }),
  bug("ignored-split", "a split that cannot happen holds back a repair", {
    scenarios: ["balancing"],
    file: "engine/placement/schedule/operators/progress.ts",
    find: "sinceMs >= SPLIT_BEFORE_REPAIR_MS",
    replace: "sinceMs >= Infinity",
  }),
];
