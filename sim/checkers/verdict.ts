/** How checkers report their results. */
import type { World } from "../kernel/world.ts";
import { narrate } from "../base/trace/trace.ts";
import { displayName } from "../base/labels.ts";
import type { InternalCheck } from "./internal-checks.ts";
import type { Subject } from "../kernel/violation.ts";
import { on, type PerRun, perRun } from "../kernel/run-state.ts";
import { RUN_CONVERGED } from "../cluster/phases.ts";

declare const declared: unique symbol;
type DeclaredCheck = string & { readonly [declared]: true };

/** Names a check in its own file. A name that several files share can be listed below instead. */
export const checkName = (name: string): CheckName => name as DeclaredCheck;

export type CheckName =
  | DeclaredCheck
  | InternalCheck
  /** The engine's own assertions, and anything else it throws. */
  | "assertions"
  /** A node whose disk kept its promises can open it again. */
  | "recovery"
  /** A damaged file or record is refused or reported, and never taken for data. */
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
  /** The balances of every snapshot of the bank add up. */
  | "whole transfers"
  /** Nothing is committed at or below a safe point that has been passed. */
  | "safe points"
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
  /** What is read without isolation was committed, and nobody had seen anything later. */
  | "committed reads"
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

/** Counts evaluations of a check that found nothing wrong. */
export function passed(world: World, check: CheckName, times = 1): void {
  if (times === 0) return;
  const { counts } = world.checks;
  counts.set(check, (counts.get(check) ?? 0) + times);
}

/** By `CHECK: reason`, how often a check has returned without judging. */
export const skipsOf: PerRun<Map<string, number>> = perRun(() => new Map());

/**
 * Call where a check applies, but cannot judge because it lacks a fact or the facts have changed.
 */
export function skipped(world: World, check: CheckName, reason: string): undefined {
  const [skips, name] = [skipsOf(world), `${check}: ${reason}`];
  skips.set(name, (skips.get(name) ?? 0) + 1);
}

/** Notes a violation. The first one stays; the loop ends after the event that led to it. */
export function violated(
  world: World,
  check: CheckName,
  text: string,
  about: Subject,
  detail?: string,
): void {
  const { violation, error, ignored } = world.checks;
  if (violation !== undefined || error !== undefined || ignored.has(check)) return;
  const { timeUs } = world;
  const answers = (about.operations ?? []).map(({ endUs }) => endUs).filter(Number.isFinite);
  const happenedUs = answers.length > 0 ? Math.max(...answers) : timeUs;
  world.checks.violation = { check, timeUs, happenedUs, text, about, detail };
  narrate(world.trace, timeUs, "check", `${displayName(check)} is violated: ${text}`);
}

/** Runs `check` when the cluster has converged, unless the run has failed by then. */
export function atEnd(world: World, check: (world: World) => void): void {
  on(world, RUN_CONVERGED, () => {
    if (world.checks.violation === undefined) check(world);
  });
}
