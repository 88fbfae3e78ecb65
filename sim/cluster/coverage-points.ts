/**
 * Coverage points: rare states that a batch should reach for its checks to be meaningful. They are
 * detected from the engine's states, messages and responses (`*-coverage.ts`), without
 * instrumenting it.
 */
import type { World } from "../kernel/world.ts";
import { type PerRun, perRun } from "../kernel/run-state.ts";

/** All coverage points with their descriptions. */
export const COVERAGE_POINTS = {
  "election won": "a candidate becomes leader",
  "election lost": "a candidate becomes a follower",
  "pre-election lost": "a pre-candidate becomes a follower",
  "pre-vote refused": "a voter says that it would not vote",
  "vote refused": "a voter does not vote for a candidate",
  "leader deposed": "a leader learns of a later term",
  "leader resigned": "check-quorum makes a leader step down",
  "two leaders at once": "a peer is elected while a leader of an earlier term still leads",
  "lease held against a candidate": "a leader may read by its lease while another member campaigns",
  "log conflict truncated": "a later leader overwrites log entries",
  "append refused": "a follower lacks the entry that precedes an append",
  "earlier term committed": "entries of an earlier term are committed by one of the leader's own",
  "leadership transferred": "a leader sends TimeoutNow",
  "transfer abandoned": "a leader aborts a transfer",
  "snapshot restored": "a member's log and data are replaced by a snapshot",
  "snapshot demanded": "a member that has lost its data asks for a snapshot",
  "snapshot abandoned": "a snapshot that is being received is aborted",
  "joint configuration entered": "a member enters joint consensus",
  "joint configuration left": "a member leaves joint consensus",
  "learner promoted": "a member that was a learner is a voter",
  "read index confirmed": "a quorum confirms a leader, and reads go on",
  "read index forwarded": "a follower asks its leader for a read index",
  "read index refused": "a leader rejects a read index request",
  "placement driver led anew": "another leadership of the placement driver begins",
  "region split": "a region gives a part of its range to another",
  "regions merged": "a region takes over the range of its neighbour",
  "operations overlap": "a lock is being resolved while a merge and a snapshot are open",
  "merge rolled back": "a prepared source serves again",
  "merge by snapshot": "a snapshot of the target replaces both regions on a store",
  "stale source removed": "a replica of a merged region is removed without the commit entry",
  "region too large": "a leader has its region split, as it has grown",
  "replica created": "a store creates a replica on receiving a Raft message",
  "replica destroyed": "a removed replica is deleted",
  "replica quarantined": "a replica is out of service, as its data is damaged",
  "replica rebuilt": "a replica that was damaged is in service again",
  "replica repaired": "a snapshot replaces a replica in which verification has found damage",
  "region split by load": "a saturated store splits a region to spread its load",
  "voter replaced": "a rule's operator replaces the peer of a store that is down or offline",
  "oracle behind a store": "a store serves no transaction until PD's timestamps pass its own",
  "registration postponed": "PD lets a store wait whose commits are more than a day ahead",
  "memtable flushed": "a frozen memtable is written to tables",
  "flushes queued": "two memtables or more wait to be written",
  "compaction into level 1": "tables of level 0 are merged down",
  "compaction into level 2": "tables of level 1 are merged down",
  "compaction into a deep level": "tables are merged into level 3 or below",
  "tables extracted": "tables are made of a region, to be sent",
  "table reused by a snapshot": "a snapshot sends a table of the tree as it is",
  "tables built from an upload": "an upload becomes tables, to be ingested",
  "torn tail cut": "a start cuts off what a crash has left half written",
  "disk full": "tables wait for room on the disk",
  "write refused for want of room": "a client is told that the disk is full",
  "store in trouble": "a store stops serving after a disk error",
  "writes slowed down": "flow control queues a write",
  "read suspended": "a read continues in a later step",
  "region hibernated": "an idle replica is no longer ticked",
  "server busy": "a client gets ServerIsBusy",
  "not the leader": "a client is sent to another replica",
  "region changed": "a client gets EpochNotMatch",
  "read not settled": "a stale read above the resolved ts is rejected",
  "latest read not known": "a new leader has not synced max_ts yet",
  "pessimistic lock waited": "a pessimistic lock waits for another transaction",
  "pessimistic lock woken": "a pessimistic lock that waited is tried again",
  "deadlock found": "a transaction gets a deadlock error",
  "write conflict": "a transaction finds a commit after its start_ts",
  "lock met": "a transaction meets another's lock",
  "own rollback met": "a prewrite comes after its transaction was rolled back",
  "asynchronous commit": "a prewrite succeeds with async commit",
  "asynchronous commit given up": "a store falls back to two phases",
  "one-phase commit": "a prewrite commits at once",
  "asynchronous commit resolved": "a resolver finds all locks of an async commit",
  "lock committed by another": "a resolver commits leftover locks",
  "lock rolled back by another": "a resolver rolls back leftover locks",
  "expired lock rolled back": "CheckTxnStatus finds an expired lock",
  "expired pessimistic lock rolled back": "CheckTxnStatus finds an expired pessimistic lock",
  "rollback of nothing": "CheckTxnStatus finds no lock and writes a rollback record",
  "commit timestamp pushed": "a reader makes a transaction commit after it",
  "commit too early": "a commit's timestamp lies below what the lock allows",
  "commit without a lock": "a commit finds its lock gone",
  "locks held in memory": "pessimistic locks are kept by the leader alone",
  "garbage collected": "a store removes versions below the safe point",
  "old version removed": "the audit of records finds that GC has removed a version",
  "caught up by snapshot": "a replica that has data starts to restore a snapshot",
  "direct batch get served": "a store answers a batch get between two steps",
  "store counts": "a store answers a scan with the number of its keys",
  "store deletes a range": "a store finds the keys of a prewrite by itself",
  "direct scan served": "a store answers a scan between two steps",
  "direct get served": "a store answers a get between two steps",
  "stale read served": "a store serves a stale read before the faults end",
  "follower read served": "a store serves a transaction's replica read before the faults end",
  "balance operator finished": "a balance scheduler has moved a leader or a peer",
  "prewrite between versions":
    "a prewrite succeeds while some nodes run the old build and some the new",
  "window extended": "a leader of the placement driver persists a new TSO window",
  "oracle refused": "a member of the placement driver grants no timestamp",
  "operator begun": "the placement driver orders a region to change",
  "writes grouped": "a step releases writes that group commit has held",
  "batched command": "a store answers a command of a batch stream",
  "scan protected": "a store allows for the trait of a client that scans",
  "command sent again": "a client sends a command alone after its batch has failed",
  "connect refused": "a client cannot connect to a server that runs",
  "connect to a dead server": "a client's call is unsent, because its server is down",
  "command unsent": "a store that stops ends a batch stream without having read a command",
  "lookup was protected": "the Rust client is sent to the stand-in, or refused a timestamp",
  "request queued": "a request waits for admission",
  "store overloaded": "an overloaded store refuses a request of a spike",
  "rollback behind a waiting lock": "a rollback arrives while its lock waits for admission",
  "stream forwarded": "a store passes a batch stream on to another store",
  "etcd call forwarded": "a follower of PD passes an etcd call on to its leader",
  "stream lost its rights": "a store ends a stream whose user has lost a right",
  "import request refused": "an import job gets an injected region error",
  "plugin request refused": "a plugin gets an injected region error",
  "GC request refused": "a GC worker gets an injected region error",
  "backup request refused": "a backup or restore gets an injected region error",
  "BR request refused": "a service for BR gets an injected region error",
} as const;

export type CoveragePoint = keyof typeof COVERAGE_POINTS;

/** How often each was reached in a run; those that were not are missing. Mutable. */
export type CoverageCounts = Map<CoveragePoint, number>;

export const coverageOf: PerRun<CoverageCounts> = perRun(() => new Map());

export const coveragePointNames = (): readonly CoveragePoint[] =>
  Object.keys(COVERAGE_POINTS) as CoveragePoint[];

/** Counts a coverage point. */
export function reached(world: World, name: CoveragePoint): void {
  const coverage = coverageOf(world);
  coverage.set(name, (coverage.get(name) ?? 0) + 1);
}

/** Adds the coverage of one run to those of others. */
export function addCoverage(
  sum: CoverageCounts,
  coverage: ReadonlyMap<CoveragePoint, number>,
): void {
  for (const [name, times] of coverage) sum.set(name, (sum.get(name) ?? 0) + times);
}

/** The points not reached, in declaration order. */
export const neverReached = (
  coverage: ReadonlyMap<CoveragePoint, number>,
): readonly CoveragePoint[] => coveragePointNames().filter((name) => !coverage.has(name));
