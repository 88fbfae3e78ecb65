/** How checkers report: that they have looked, and what is wrong. */
import type { World } from "../kernel/world.ts";
import { narrate } from "../trace/trace.ts";
import { displayName } from "../labels.ts";
import type { InternalCheck } from "./internal-checks.ts";

export type CheckName =
  | InternalCheck
  /** The engine's own assertions, and anything else it throws. */
  | "assertions"
  /** A node whose disk kept its promises can open it again. */
  | "recovery"
  /** A store whose log or manifest is damaged does not serve, and says where. */
  | "refused damage"
  /** Clients get answers to what they asked, with values that were written. */
  | "answers"
  /** Nothing new is written or sent while a node runs the old build. */
  | "feature level"
  | "election safety"
  | "log matching"
  | "state machine safety"
  | "leader completeness"
  | "own-term commits"
  | "monotone state"
  | "kept promises"
  | "one configuration"
  /** Only voters stand for election. */
  | "candidates"
  | "one change at a time"
  /** The region's peers and the configuration that Raft has in force are the same. */
  | "members"
  /** No two voters of a region share a host. */
  | "host isolation"
  | "disjoint leases"
  | "equal replicas"
  /** A merge commits or rolls back, never both, and only after every peer is prepared. */
  | "merges"
  /** A destroyed peer is not created again. */
  | "removed peers"
  /** What a store's tables hold is there and whole, as far as nobody damaged it. */
  | "tables"
  /** Flushed Raft entries are bounded in bytes. */
  | "log size"
  /** The files of an idle store are bounded by its live data. */
  | "disk space"
  | "timestamps"
  /** An etcd watch loses, repeats and reorders nothing. */
  | "watches"
  | "etcd revisions"
  /** An etcd lease ends, and not before its time. */
  | "etcd leases"
  | "linearizability"
  | "durability"
  /** Every snapshot of the bank shows whole transfers, and all that were acknowledged before. */
  | "whole transfers"
  /** What was deleted stays deleted, whatever is collected as garbage. */
  | "graves"
  /** Nothing is committed at or below a safe point that has been passed. */
  | "safe points"
  /** A range that was flashed back is what it was, and its past is there. */
  | "flashbacks"
  /** Reads show exactly the acknowledged ingestions, and staged tables are kept (`staging.ts`). */
  | "ingestion"
  /** Subscriptions and watches deliver exactly what was committed. */
  | "change feed"
  /** A keyspace shows its own data only, and its barriers hold its GC. */
  | "keyspaces"
  /** A backup and its restore hold what was committed at its timestamp. */
  | "backups"
  /** A key does not change between a shared lock on it and its holder's commit. */
  | "shared locks"
  /** A user gets exactly what a recent policy grants, and cannot resolve the locks of others. */
  | "permissions"
  /** An encrypted disk never holds a marker, and no key stream encrypts two contents. */
  | "encryption"
  /** Whole replies and records agree with a model of the protocol. */
  | "protocol"
  /** A client that runs prolongs the locks that it has taken. */
  | "heartbeats"
  /** No transaction leaves a lock behind that nobody can clear away. */
  | "leftover locks"
  /** Every acknowledged write is there once, and nothing without an author. */
  | "versions"
  | "isolation by data"
  | "isolation by timestamps"
  /** What is read without isolation was committed, and nobody had seen anything later. */
  | "committed reads"
  /** Transactions that lock whatever they read are serializable. */
  | "locked reads"
  /** No dependency cycle passes through a read of a serializable transaction. */
  | "serializability"
  /** What a serializable transaction has read is unchanged at its commit timestamp. */
  | "validated reads"
  | "counters"
  /** What is refused because it exists did exist. */
  | "inserts"
  /** What all records of all keys say together, and against what clients asked and were told. */
  | "records"
  /** A step of a store stays within its read budget. */
  | "work per step"
  /** No step waits for a disk that is known to be slow. */
  | "blocking reads"
  /** A coprocessor query agrees with a scan at its timestamp. */
  | "queries"
  /** The results of a plugin cover their range once, and show each acknowledged write once. */
  | "plugins"
  | "convergence"
  /** Idle groups elect leaders in bounded time after one server fails, or after all restart. */
  | "failover time"
  | "restart time"
  /** After an overload the cluster is as fast as before. */
  | "throughput"
  | "schedule limits"
  /** What PD acknowledges to an administrator is durable and takes effect. */
  | "administration"
  /** An idle cluster stops moving regions, and is then balanced. */
  | "balance"
  | "data centre loss"
  /** A recovery finishes, and moves no id, timestamp or safe point back. */
  | "disaster recovery"
  /** An invariant of a scenario file. */
  | "invariant"
  /** The code of a scenario file threw, did not return or was not deterministic. */
  | "workload"
  /** What a user's program demands of itself: only in pictures, for nothing of the engine's. */
  | "a check of the program";

/** Something that a client did, in true time. */
export interface ClientOperation {
  readonly client: string;
  readonly beginUs: number;
  /** Infinity where no answer came. */
  readonly endUs: number;
}

/** What a violation is about, as far as its checker knows. */
export interface Subject {
  /** The servers and clients that were compared, or that broke a rule alone, by name. */
  readonly nodes?: readonly string[];
  /** The Raft group: a region, or 0 for the placement driver. */
  readonly group?: number;
  /** What clients did that cannot all have happened so. */
  readonly operations?: readonly ClientOperation[];
}

export interface Violation {
  readonly check: CheckName;
  /** When it was found. */
  readonly timeUs: number;
  /** When it happened: histories are judged long after the last answer that is wrong in them. */
  readonly happenedUs: number;
  /** What is wrong, in words. */
  readonly text: string;
  readonly about: Subject;
  /** More for who looks for the cause, as a stack. Not part of the trace. */
  readonly detail: string | undefined;
}

/** Notes that a check has looked and found nothing wrong. */
export function passed(world: World, check: CheckName, times = 1): void {
  if (times === 0) return;
  const { looks } = world.checks;
  looks.set(check, (looks.get(check) ?? 0) + times);
}

/** Notes a violation. The first one stays; the loop ends after the event that led to it. */
export function violated(
  world: World,
  check: CheckName,
  text: string,
  about: Subject,
  detail?: string,
): void {
  if (world.checks.violation !== undefined || world.checks.ignored.has(check)) return;
  const { timeUs } = world;
  const answers = (about.operations ?? []).map(({ endUs }) => endUs).filter(Number.isFinite);
  const happenedUs = answers.length > 0 ? Math.max(...answers) : timeUs;
  world.checks.violation = { check, timeUs, happenedUs, text, about, detail };
  narrate(world.trace, timeUs, "check", `${displayName(check)} is violated: ${text}`);
}
