/** Planted bugs of expiry, hot keys and `deleteRange`, and of a client's single steps. */
import type { PlantedBug } from "./bug.ts";

/** The part `mvcc-storage` catches these sooner than a cluster. */
const IN_MVCC = ["N01", "N02", "N06", "N07", "N30"];

const bugsOf =
  (source: string, scenario: string) =>
  (id: string, name: string, file: string, find: string, replace: string): PlantedBug => ({
    id,
    name,
    source,
    tier: 1,
    edits: [{ file: `${file}.ts`, find, replace }],
    scenarios: IN_MVCC.includes(id) ? ["mvcc-storage", scenario] : [scenario],
  });

const bug = bugsOf("docs/build/client.md", "applications");

export const APPLICATION_BUGS: readonly PlantedBug[] = [
  bug(
    "N01",
    "a value is still read in the millisecond of its expiry",
    "engine/mvcc/read/snapshot",
    "expiresAtMs <= (readTs",
    "expiresAtMs < (readTs",
  ),
  bug(
    "N02",
    "an expired value fails an insert",
    "engine/mvcc/key/constraint",
    "const data = existing(versions, newest, lastReadTs(txn));",
    "const data = existing(versions, newest, txn.forUpdateTs);",
  ),
  bug(
    "N03",
    "a serializable transaction commits after a key that it has locked has expired",
    "client/core/commit/serializable",
    "composeTimestamp(first.expiresAtMs, 0)",
    "composeTimestamp(first.expiresAtMs + 60_000, 0)",
  ),
  bug(
    "N04",
    "a watch leaves out the expiry of a value",
    "engine/store/feed/rows",
    "expiresAtMs: record.expiresAtMs,",
    "",
  ),
  bug(
    "N05",
    "a log backup stores values without their expiry",
    "backup/core/overflow",
    "          expiresAt,\n",
    "          expiresAt: 0 * expiresAt,\n",
  ),
  bug(
    "N06",
    "a flashback writes values without their expiry",
    "engine/mvcc/command/flashback",
    "expiresAtMs: old?.write.expiresAtMs ?? 0,",
    "expiresAtMs: 0,",
  ),
  bug(
    "N07",
    "GC keeps a value that has expired since its commit",
    "engine/mvcc/gc",
    "isExpiredAt(write, this.safePoint)",
    "isExpiredAt(write, commitTs)",
  ),
  bugsOf("release 0.3.0", "hot-keys")(
    "N10",
    "retries of different clients race again",
    "client/core/txn/retries",
    "options.pessimistic === true ||",
    "options.pessimistic !== true ||",
  ),
  bugsOf("docs/build/client.md", "hot-keys")(
    "N11",
    "a retry reads from before it got its locks",
    "client/core/txn/retries",
    "locks.readTs,",
    "locks.startTs,",
  ),
  bug(
    "N12",
    "a retry inserts a locked key that exists",
    "client/core/txn/transaction-end",
    "held?.checkInserts(buffer);",
    "",
  ),
  bugsOf("release 0.6.0", "rare-sequences")(
    "own-writes-by-page",
    "later pages of a scan show the writes of its loop",
    "client/core/txn/transaction",
    "writes ??= viewIn(options)?.writes ?? this.#buffer.copy();",
    "writes = viewIn(options)?.writes ?? this.#buffer.copy();",
  ),
  bugsOf("docs/build/client.md", "rare-sequences")(
    "outcome-ignored",
    "awaitOutcome runs a committed transaction again",
    "client/core/txn/retries",
    "return await error.outcome({ timeoutMs: Infinity, signal })",
    "return await error.outcome({ timeoutMs: Infinity, signal }).then(() => ({ committed: false }))",
  ),
  bug(
    "N13",
    "deleteRange leaves the last key",
    "client/core/txn/store-deletes",
    "end: keyAfter(last) }",
    "end: last }",
  ),
  bugsOf("Percolator", "applications")(
    "N20",
    "a reader takes the value from the lock of a commit above its snapshot",
    "client/core/locks/resolver",
    " && status.commitTs <= readTs;",
    ";",
  ),
  bugsOf("the guarantees of watches", "change-feed")(
    "N21",
    "a watch advances with its fastest region",
    "client/core/feed/span-list",
    "ts < least",
    "ts > least",
  ),
  bugsOf("the guarantees of watches", "change-feed")(
    "N22",
    "the GC barrier of a client follows its fastest watch",
    "client/core/feed/gc-hold",
    "hold.position < oldest.position",
    "hold.position > oldest.position",
  ),
  bugsOf("docs/design/backups.md#backups", "log-backups")(
    "N23",
    "a log backup moves its GC barrier before the changes are stored",
    "backup/core/follow",
    "    this.#position = resolvedTs;\n",
    "    this.#position = resolvedTs;\n    this.#hold.advance(resolvedTs);\n",
  ),
  bugsOf("the guarantees of flashback", "shared-keys")(
    "N30",
    "a flashback takes an imported version for its own, and keeps it",
    "engine/mvcc/command/flashback",
    "return one.write.startTs !== request.startTs;",
    "return one.write.startTs !== request.startTs && one.write.startTs !== one.commitTs;",
  ),
  bugsOf("the guarantees of watches", "protocol-features")(
    "N31",
    "the change feed skips a commit whose record also holds a rollback",
    "engine/store/feed/rows",
    "isChange(write) && !isIngested",
    "isChange(write) && !write.overlappedRollback && !isIngested",
  ),
  bugsOf("the guarantees of keyspaces", "protocol-features")(
    "N32",
    "the holders of a shared lock keep their keyspace prefix in a reply",
    "engine/protocol/message-keys",
    "lockInfo sharedLockInfos info",
    "lockInfo info",
  ),
  bugsOf("the guarantees of permissions", "protocol-transactions")(
    "N33",
    "a pessimistic rollback without keys reaches beyond the user's grants",
    "engine/access/keys",
    '(method === "KvResolveLock" || method === "KVPessimisticRollback")',
    'method === "KvResolveLock"',
  ),
  bugsOf("docs/design/raft.md#hibernation", "transitions")(
    "N34",
    "a store forgets too long a list of withdrawals, and keeps its epoch of support",
    "engine/store/leases/support-exchange",
    "[epoch, withdrawn] = [number, idMap.empty()];",
    "withdrawn = idMap.empty();",
  ),
  bugsOf("docs/design/backups.md#the-change-feed", "swarm-keyspaces")(
    "N35",
    "a watch reads its snapshot although the cluster has no change feed",
    "client/core/feed/watch",
    "await awaitChangeFeed(cluster, followed, newBackoff());",
    "await Promise.resolve(awaitChangeFeed);",
  ),
  bugsOf("docs/design/backups.md#the-change-feed", "swarm-keyspaces")(
    "N36",
    "a watch sets its GC barrier outside its keyspace",
    "client/core/pd/barriers",
    "keyspaceScope: await placement.gcScope(backoff),",
    'keyspaceScope: barrier.id.startsWith("watch") ? undefined : await placement.gcScope(backoff),',
  ),
];
