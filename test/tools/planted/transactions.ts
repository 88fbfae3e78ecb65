/** The planted bugs of transactions: in the stores, in the client library, in the oracle. */
import type { PlantedBug } from "./bug.ts";

export const TRANSACTION_BUGS: readonly PlantedBug[] = [
  {
    id: "T01",
    name: "a calculated commit timestamp is not kept above earlier commits",
    source: "TiKV #8589; TiDB #20276",
    tier: 1,
    edits: [
      {
        file: "client/core/commit/commit.ts",
        find: `    const floor = calculated
      ? toTimestamp((await this.#cluster.placement.timestamp(backoff)) + 1n)
      : ZERO_TIMESTAMP;`,
        replace: "    const floor = ZERO_TIMESTAMP;",
      },
    ],
    scenarios: ["isolation"],
  },
  {
    id: "T02",
    name: "a new leader does not ask for a timestamp above its predecessor's reads",
    source: "TiKV #8468, #8508",
    tier: 2,
    edits: [
      {
        file: "engine/store/timestamps/max-ts.ts",
        find: "raiseMaxTs(turn, composeTimestamp(physical, logical));",
        replace: "raiseMaxTs(turn, composeTimestamp(Math.min(physical, 0), logical));",
      },
      {
        file: "engine/store/scheduler/writes.ts",
        find: "} else if (needsSyncedMaxTs(call) && !isSynced(turn, replica)) {",
        replace: "} else if (needsSyncedMaxTs(call) && !isSynced(turn, replica) && id < 0) {",
      },
    ],
    scenarios: ["late-calls"],
  },
  {
    id: "T04",
    name: "a follower reads without asking for the locks in its leader's memory",
    source: "TiKV #8669, #12109; TiDB #32800",
    tier: 2,
    edits: [
      {
        file: "engine/store/timestamps/lock-checks.ts",
        find: "return encodeLockChecks(calls.map(lockCheckOf), turn.wire);",
        replace:
          "return encodeLockChecks(calls.map((one) => (one.ticket < 0 ? lockCheckOf(one) : undefined)), turn.wire);",
      },
    ],
    scenarios: ["late-calls"],
  },
  {
    id: "T06",
    name: "the commit timestamp is that of the prewrite answered last, not the greatest",
    source: "TiDB #21028",
    tier: 1,
    edits: [
      {
        file: "client/core/commit/commit.ts",
        find: "state.minCommitTs = maxTimestamp(state.minCommitTs, minCommitTs as Timestamp);",
        replace: "state.minCommitTs = minCommitTs as Timestamp;",
      },
    ],
    scenarios: ["late-calls", "bank"],
  },
  {
    id: "T07",
    name: "the record of a rollback takes the place of a commit at the same timestamp",
    source: "TiKV #8349, #16634; TiCDC #9446",
    tier: 2,
    edits: [
      {
        file: "engine/mvcc/key/rollback.ts",
        find: "  if (overlapped === undefined) draft.putWrite",
        replace: "  if (overlapped === undefined || isProtected) draft.putWrite",
      },
    ],
    scenarios: ["mvcc-storage", "late-calls"],
  },
  {
    id: "T09",
    name: "a primary's rollback record is collapsed by the next one, so a late prewrite succeeds",
    source: "TiKV #16620, #5575, #7364",
    tier: 2,
    edits: [
      {
        file: "engine/mvcc/key/rollback.ts",
        find: "  const isProtected = user === lock.primary || lock.generation > 0;",
        replace: "  const isProtected = user === lock.primary && lock.generation > 0;",
      },
      {
        file: "engine/mvcc/key/rollback.ts",
        find: '  const isProtected = action === "protected_rollback";',
        replace: '  const isProtected = action === "protected_rollback" && startTs === 0n;',
      },
      // Harmless by itself, as protected records stay: elsewhere a prewrite that comes late is
      // refused by any later rollback of its key as well.
      {
        file: "engine/mvcc/key/constraint.ts",
        find: "  if (!isPessimistic(txn)) return conflict(WriteConflict_Reason.Optimistic);",
        replace:
          '  if (!isPessimistic(txn)) return write.type === "rollback" ? "look_older" : conflict(WriteConflict_Reason.Optimistic);',
      },
    ],
    scenarios: ["mvcc-storage", "late-calls"],
  },
  {
    id: "T10",
    name: "a status check that finds no lock writes no rollback record",
    source: "TiKV #5673",
    tier: 1,
    edits: [
      {
        file: "engine/mvcc/key/rollback.ts",
        find: "  if (isProtected) leaveProtectedRollback(work, key, startTs, other, txnStatus.overlapped);\n  else leaveRecord",
        replace:
          "  if (isProtected && startTs === 0n) leaveProtectedRollback(work, key, startTs, other, txnStatus.overlapped);\n  else if (!isProtected) leaveRecord",
      },
    ],
    scenarios: ["mvcc-storage", "late-calls", "bank"],
  },
  {
    id: "T11",
    name: "a prewrite that is repeated after the commit locks and commits the key again",
    source: "TiDB #26359; TiKV #10600, #11187",
    tier: 2,
    edits: [
      {
        file: "engine/mvcc/key/prewrite.ts",
        find: "  if (newest !== undefined && newest.commitTs >= txn.startTs) {\n",
        replace:
          "  if (newest !== undefined && newest.commitTs >= txn.startTs && newest.write.startTs !== txn.startTs) {\n",
      },
    ],
    scenarios: ["mvcc-storage", "bank"],
  },
  {
    id: "T12",
    name: "a repeated prewrite of a committed transaction is refused",
    source: "TiDB #34066; TiKV #12369, #10522",
    tier: 2,
    edits: [
      {
        file: "engine/mvcc/command/prewrite.ts",
        find: '  return txnStatus.type === "committed" ? txnStatus.commitTs : undefined;\n',
        replace:
          '  return txnStatus.type === "committed" && txn.startTs === 0n ? txnStatus.commitTs : undefined;\n',
      },
    ],
    scenarios: ["mvcc-storage", "late-calls", "bank"],
  },
  {
    id: "T14",
    name: "a check of an unlocked secondary writes no rollback record, so its client still reports success",
    source: "TiDB #33641; client-go #492",
    tier: 2,
    edits: [
      {
        file: "engine/mvcc/command/check-secondaries.ts",
        find: "  leaveProtectedRollback(work, key, startTs, isOwn ? undefined : lock, txnStatus.overlapped);\n  if (txnStatus.overlapped === undefined) collapse(work, key, startTs);\n",
        replace: `  if (startTs === 0n) {
    leaveProtectedRollback(work, key, startTs, isOwn ? undefined : lock, txnStatus.overlapped);
    collapse(work, key, startTs);
  }
`,
      },
    ],
    scenarios: ["mvcc-storage", "late-calls", "bank"],
  },
  {
    id: "T15",
    name: "a secondary that has fallen back to two-phase commit is treated as an async commit",
    source: "TiDB #24384, #59494",
    tier: 2,
    edits: [
      {
        file: "client/core/locks/resolver.ts",
        find: "        if (!lock.useAsyncCommit) return undefined;\n",
        replace: "",
      },
    ],
    scenarios: ["rare-sequences"],
  },
  {
    id: "T17",
    name: "a pessimistic lock that was left over is committed as a record",
    source: "TiKV #14551, #14557",
    tier: 3,
    edits: [
      {
        file: "engine/mvcc/key/commit.ts",
        find: "    draft.unlock(key, lock, 0n as Timestamp);\n",
        replace:
          '    draft.putWrite(key, commitTs, committedWrite(lock, "lock", commitTs));\n    draft.unlock(key, lock, 0n as Timestamp);\n',
      },
    ],
    scenarios: ["mvcc-storage", "late-calls"],
  },
  {
    id: "T20",
    name: "a prewrite succeeds although its pessimistic lock was lost and others have written the key",
    source: "TiKV RFC 77, #11577, #11883, #18453",
    tier: 1,
    edits: [
      {
        file: "engine/mvcc/key/prewrite.ts",
        find: "  if (newest !== undefined && newest.commitTs >= txn.startTs) {\n",
        replace: "  if (newest !== undefined && newest.commitTs === txn.startTs) {\n",
      },
    ],
    scenarios: ["mvcc-storage", "bank"],
  },
  {
    id: "T21",
    name: "a pessimistic lock in memory hides what was written over it",
    source: "TiKV #19864",
    tier: 1,
    edits: [
      {
        file: "engine/store/locks/memory.ts",
        find: "  if (held !== undefined) setHeld(turn, event.region, supersede(held, event.operations));\n",
        replace:
          "  if (held !== undefined && event.operations.length > 1) {\n    setHeld(turn, event.region, supersede(held, event.operations));\n  }\n",
      },
    ],
    scenarios: ["bank"],
  },
  {
    id: "T22",
    name: "a commit without a response is reported as failed",
    source: "client-go #1298, #1641; TiKV #9113",
    tier: 1,
    edits: [
      {
        file: "client/core/routing/route-errors.ts",
        find: '    if (reason === "lost") backoff.sent.uncertain = true;\n',
        replace: "",
      },
    ],
    scenarios: ["late-calls", "bank"],
  },
  {
    id: "T24",
    name: "later snapshots ignore the locks that only an earlier one may ignore",
    source: "client-go #233; TiKV #10570",
    tier: 1,
    edits: [
      {
        file: "client/core/locks/resolver.ts",
        find: "  readonly #statuses = new Map<bigint, Ended>();\n",
        replace:
          "  readonly #statuses = new Map<bigint, Ended>();\n  readonly passed: Set<bigint> = new Set<bigint>();\n",
      },
      {
        file: "client/core/reads/snapshot.ts",
        find: "    this.#resolver = resolver;\n",
        replace: "    this.#resolver = resolver;\n    this.#resolved = resolver.passed;\n",
      },
    ],
    scenarios: ["lasting-locks"],
  },
  {
    id: "T25",
    name: "a compaction drops a delete although other tables hold older versions",
    source: "TiKV #8339, #9054",
    tier: 2,
    edits: [
      {
        file: "engine/mvcc/garbage-filter.ts",
        find: 'return verdict === "drop" && !hasLongValue(decoded.write);',
        replace: 'return verdict !== "keep" && !hasLongValue(decoded.write);',
      },
    ],
    scenarios: ["mvcc-storage", "bank"],
  },
  {
    id: "T27",
    name: "a store accepts any timestamp as max_ts, and calculates every commit above it",
    source: "TiKV #10443",
    tier: 1,
    edits: [
      {
        file: "engine/store/timestamps/oracle.ts",
        find: "  return physicalOf(ts) <= limitMs(turn);\n",
        replace: "  return physicalOf(ts) <= limitMs(turn) || ts < IMPOSSIBLE_TS;\n",
      },
    ],
    scenarios: ["isolation", "late-calls"],
  },
  {
    id: "T29",
    name: "a transaction stops its heartbeats after one has failed",
    source: "client-go #1522, #1903",
    tier: 1,
    edits: [
      {
        file: "client/core/writes/heartbeat.ts",
        find: '      log?.({ message: "heartbeat failed", because: String(error) });\n',
        replace:
          '      log?.({ message: "heartbeat failed", because: String(error) });\n      return;\n',
      },
    ],
    scenarios: ["isolation", "bank"],
  },
  {
    id: "T30",
    name: "a prewrite that arrives after GC's scan for locks commits below the safe point",
    source: "TiKV #9526, #9558",
    tier: 3,
    edits: [
      {
        file: "engine/mvcc/calls.ts",
        find: "      return greatest([call.request.maxVersion]);\n",
        replace: "      return ZERO_TIMESTAMP;\n",
      },
    ],
    scenarios: ["late-collections"],
  },
  {
    id: "T32",
    name: "a repeated prewrite raises min_commit_ts after a resolver has read the locks",
    source: "CockroachDB #46431, #46596, #38117, #149911",
    tier: 3,
    edits: [
      {
        file: "engine/mvcc/key/prewrite.ts",
        find: '  if (held.type === "prewritten" && txn.generation === 0) {\n',
        replace: `  const counted =
    held.type === "prewritten" &&
    held.lock.secondaries !== undefined &&
    txn.commitKind === "asynchronous";
  if (held.type === "prewritten" && txn.generation === 0 && !counted) {
`,
      },
      {
        file: "engine/mvcc/key/prewrite.ts",
        find: "held.lock.generation < txn.generation",
        replace: "held.lock.generation <= txn.generation",
      },
    ],
    scenarios: ["mvcc-storage", "late-calls", "bank"],
  },
  {
    id: "T33",
    name: "a prewrite returns a min_commit_ts that differs from the lock's",
    source: "TiKV #8657, #8672",
    tier: 1,
    edits: [
      {
        file: "engine/mvcc/key/prewrite.ts",
        find: "lock: dated, replaced, longValue, minCommitTs };",
        replace: "lock: dated, replaced, longValue, minCommitTs: nextTimestamp(txn.startTs) };",
      },
    ],
    scenarios: ["mvcc-storage", "isolation", "late-calls"],
  },
  {
    id: "T40",
    name: "a pessimistic transaction overwrites a key that has changed since it read it",
    source: "Rutile 0.2.0",
    tier: 1,
    edits: [
      {
        file: "client/core/commit/read-validation.ts",
        find: "if (commitTs > 0n) return commitTs > this.#snapshot.timestamp;",
        replace: "if (commitTs > 0n) return commitTs > this.#locks.forUpdateTs;",
      },
    ],
    scenarios: ["isolation", "bank"],
  },
  {
    id: "T45",
    name: "a read raises max_ts above what the oracle has issued, and hides the commits of others",
    source: "Rutile 0.3.0",
    tier: 1,
    edits: [
      {
        file: "engine/store/timestamps/oracle.ts",
        find: "  timestamps.reads = withRead(timestamps.reads, ts, footprint, turn.lastTicket);\n",
        replace:
          "  timestamps.concurrency = raise(timestamps.concurrency, ts);\n  timestamps.reads = withRead(timestamps.reads, ts, footprint, turn.lastTicket);\n",
      },
    ],
    scenarios: ["swarm-transactions"],
  },
];
