/** Planted bugs of expiry, hot keys and `deleteRange`, and of a client's single steps. */
import { bugsWith, type PlantedBug } from "./bug.ts";

const bug = bugsWith({ source: "docs/build/client.md", tier: 1, scenarios: ["applications"] });

export const APPLICATION_BUGS: readonly PlantedBug[] = [
  bug("N01", "a value is still read in the millisecond of its expiry", {
    scenarios: ["mvcc-storage", "applications"],
    file: "engine/mvcc/read/snapshot.ts",
    find: "expiresAtMs <= (readTs",
    replace: "expiresAtMs < (readTs",
  }),
  bug("N02", "an expired value fails an insert", {
    scenarios: ["mvcc-storage", "applications"],
    file: "engine/mvcc/key/constraint.ts",
    find: "const data = existing(versions, newest, lastReadTs(txn));",
    replace: "const data = existing(versions, newest, txn.forUpdateTs);",
  }),
  bug("N03", "a serializable transaction commits after a key that it has locked has expired", {
    file: "client/core/commit/serializable.ts",
    find: "composeTimestamp(first.expiresAtMs, 0)",
    replace: "composeTimestamp(first.expiresAtMs + 60_000, 0)",
  }),
  bug("N04", "a watch leaves out the expiry of a value", {
    file: "engine/store/feed/rows.ts",
    find: "expiresAtMs: record.expiresAtMs,",
    replace: "",
  }),
  bug("N05", "a log backup stores values without their expiry", {
    file: "backup/core/overflow.ts",
    find: "          expiresAt,\n",
    replace: "          expiresAt: 0 * expiresAt,\n",
  }),
  bug("N06", "a flashback writes values without their expiry", {
    scenarios: ["mvcc-storage", "applications"],
    file: "engine/mvcc/command/flashback.ts",
    find: "expiresAtMs: old?.write.expiresAtMs ?? 0,",
    replace: "expiresAtMs: 0,",
  }),
  bug("N07", "GC keeps a value that has expired since its commit", {
    scenarios: ["mvcc-storage", "applications"],
    file: "engine/mvcc/gc.ts",
    find: "isExpiredAt(write, this.safePoint)",
    replace: "isExpiredAt(write, commitTs)",
  }),
  bug("N10", "retries of different clients race again", {
    source: "release 0.3.0",
    scenarios: ["hot-keys"],
    file: "client/core/txn/retries.ts",
    find: "options.pessimistic === true ||",
    replace: "options.pessimistic !== true ||",
  }),
  bug("N11", "a retry reads from before it got its locks", {
    scenarios: ["hot-keys"],
    file: "client/core/txn/retries.ts",
    find: "locks.readTs,",
    replace: "locks.startTs,",
  }),
  bug("N12", "a retry inserts a locked key that exists", {
    file: "client/core/txn/transaction-end.ts",
    find: "held?.checkInserts(buffer);",
    replace: "",
  }),
  bug("own-writes-by-page", "later pages of a scan show the writes of its loop", {
    source: "release 0.6.0",
    scenarios: ["rare-sequences"],
    file: "client/core/txn/transaction.ts",
    find: "writes ??= viewIn(options)?.writes ?? this.#buffer.copy();",
    replace: "writes = viewIn(options)?.writes ?? this.#buffer.copy();",
  }),
  bug("outcome-ignored", "awaitOutcome runs a committed transaction again", {
    scenarios: ["rare-sequences"],
    file: "client/core/txn/retries.ts",
    find: "return await error.outcome({ timeoutMs: Infinity, signal })",
    replace:
      "return await error.outcome({ timeoutMs: Infinity, signal }).then(() => ({ committed: false }))",
  }),
  bug("N13", "deleteRange leaves the last key", {
    file: "client/core/txn/store-deletes.ts",
    find: "end: keyAfter(last) }",
    replace: "end: last }",
  }),
  bug("N20", "a reader takes the value from the lock of a commit above its snapshot", {
    source: "Percolator",
    file: "client/core/locks/resolver.ts",
    find: " && status.commitTs <= readTs;",
    replace: ";",
  }),
  bug("N21", "a watch advances with its fastest region", {
    source: "the guarantees of watches",
    scenarios: ["change-feed"],
    file: "client/core/feed/span-list.ts",
    find: "ts < least",
    replace: "ts > least",
  }),
  bug("N22", "the GC barrier of a client follows its fastest watch", {
    source: "the guarantees of watches",
    scenarios: ["change-feed"],
    file: "client/core/feed/gc-hold.ts",
    find: "hold.position < oldest.position",
    replace: "hold.position > oldest.position",
  }),
  bug("N23", "a log backup moves its GC barrier before the changes are stored", {
    source: "docs/design/backups.md#backups",
    scenarios: ["log-backups"],
    file: "backup/core/follow.ts",
    find: "    this.#position = resolvedTs;\n",
    replace: "    this.#position = resolvedTs;\n    this.#hold.advance(resolvedTs);\n",
  }),
  bug("N30", "a flashback takes an imported version for its own, and keeps it", {
    source: "the guarantees of flashback",
    scenarios: ["mvcc-storage", "shared-keys"],
    file: "engine/mvcc/command/flashback.ts",
    find: "return one.write.startTs !== request.startTs;",
    replace: "return one.write.startTs !== request.startTs && one.write.startTs !== one.commitTs;",
  }),
  bug("N31", "the change feed skips a commit whose record also holds a rollback", {
    source: "the guarantees of watches",
    scenarios: ["protocol-features"],
    file: "engine/store/feed/rows.ts",
    find: "isChange(write) && !isIngested",
    replace: "isChange(write) && !write.overlappedRollback && !isIngested",
  }),
  bug("N32", "the holders of a shared lock keep their keyspace prefix in a reply", {
    source: "the guarantees of keyspaces",
    scenarios: ["protocol-features"],
    file: "engine/protocol/message-keys.ts",
    find: "lockInfo sharedLockInfos info",
    replace: "lockInfo info",
  }),
  bug("N33", "a pessimistic rollback without keys reaches beyond the user's grants", {
    source: "the guarantees of permissions",
    scenarios: ["protocol-transactions"],
    file: "engine/access/keys.ts",
    find: '(method === "KvResolveLock" || method === "KVPessimisticRollback")',
    replace: 'method === "KvResolveLock"',
  }),
  bug("N34", "a store forgets too long a list of withdrawals, and keeps its epoch of support", {
    source: "docs/design/raft.md#hibernation",
    scenarios: ["transitions"],
    file: "engine/store/leases/support-exchange.ts",
    find: "[epoch, withdrawn] = [number, idMap.empty()];",
    replace: "withdrawn = idMap.empty();",
  }),
  bug("N35", "a watch reads its snapshot although the cluster has no change feed", {
    source: "docs/design/backups.md#the-change-feed",
    scenarios: ["swarm-keyspaces"],
    file: "client/core/feed/watch.ts",
    find: "await awaitChangeFeed(cluster, followed, newBackoff());",
    replace: "await Promise.resolve(awaitChangeFeed);",
  }),
  bug("N36", "a watch sets its GC barrier outside its keyspace", {
    source: "docs/design/backups.md#the-change-feed",
    scenarios: ["swarm-keyspaces"],
    file: "client/core/pd/barriers.ts",
    find: "keyspaceScope: await placement.gcScope(backoff),",
    replace:
      'keyspaceScope: barrier.id.startsWith("watch") ? undefined : await placement.gcScope(backoff),',
  }),
];
