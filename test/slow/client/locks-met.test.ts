/** How readers get past the locks of others. */
import * as assert from "uvu/assert";
import type { Key } from "../../../engine/base/bytes.ts";
import { encodeMemcomparable } from "../../../engine/base/memcomparable.ts";
import { Cluster } from "../../../client/core/routing/cluster.ts";
import { TxnClient } from "../../../client/core/txn/txn-client.ts";
import {
  Action,
  BatchGetResponse,
  CheckSecondaryLocksResponse,
  CheckTxnStatusResponse,
  type Context,
  KeyError,
  KvPair,
  LockInfo,
  Op,
  ResolveLockResponse,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import { suite } from "../../harness.ts";
import { ScriptedCluster } from "../../rig/client/scripted.ts";

const test = suite("client: locks met");

const KEYS = ["a", "b", "c"];
const LOCK_TS = 9n;

/**
 * A store whose keys are all locked by one transaction, for whoever does not know what became of
 * it.
 */
class Story {
  readonly cluster = new ScriptedCluster();
  readonly client: TxnClient = new TxnClient(
    new Cluster(this.cluster.ports, ["pd1:1"], "transactional"),
  );
  asked = 0;
  readonly resolved: (readonly string[])[] = [];

  constructor(commitVersion: bigint, knows: (context: Context) => boolean) {
    const { script } = this.cluster;
    script.set("KvBatchGet", (call) => {
      assert.ok(call.method === "KvBatchGet" && call.request.context !== undefined);
      const isKnown = knows(call.request.context);
      const pairs = call.request.keys.map((key) => {
        if (isKnown) return KvPair.make({ key, value: Uint8Array.of(1) });
        const fields = { primaryLock: "a" as Key, lockVersion: LOCK_TS, key, lockType: Op.Put };
        return KvPair.make({ error: KeyError.make({ locked: LockInfo.make(fields) }) });
      });
      return BatchGetResponse.make({ pairs });
    });
    script.set("KvCheckTxnStatus", () => {
      this.asked += 1;
      return CheckTxnStatusResponse.make({ commitVersion });
    });
    script.set("KvResolveLock", (call) => {
      if (call.method === "KvResolveLock") this.resolved.push(call.request.keys);
      return ResolveLockResponse.make();
    });
  }
}

test("a committed transaction's locks are read through, and cleared away together behind that", async () => {
  const story = new Story(20n, ({ committedLocks }) => committedLocks.includes(LOCK_TS));
  const snapshot = await story.client.snapshot();
  assert.is((await snapshot.batchGet(KEYS)).length, KEYS.length);
  assert.is(story.asked, 1);
  for (let i = 0; i < 50; i++) await Promise.resolve();
  assert.equal(story.resolved, [KEYS]);
});

test("a lock is ignored if its transaction committed later or was rolled back", async () => {
  for (const commitVersion of [5000n, 0n]) {
    const story = new Story(commitVersion, ({ resolvedLocks }) => resolvedLocks.includes(LOCK_TS));
    const snapshot = await story.client.snapshot();
    assert.is((await snapshot.batchGet(KEYS)).length, KEYS.length);
    assert.is(story.asked, 1);
  }
});

test("a lock that a store does not read through is cleared away first", async () => {
  const story: Story = new Story(20n, () => story.resolved.length > 1);
  const snapshot = await story.client.snapshot();
  assert.is((await snapshot.batchGet(KEYS)).length, KEYS.length);
  assert.equal(story.cluster.sleeps, []);
});

test("the troubles of one region make no other wait longer", async () => {
  const story = new Story(20n, () => true);
  const { cluster } = story;
  cluster.regions = new ScriptedCluster(
    ["b", "c"].map((key) => encodeMemcomparable(key as Key)),
  ).regions;
  const error = { message: "stale", staleCommand: { fence: undefined } };
  for (let i = 0; i < 3; i++) cluster.troubles.push({ type: "region_error", error });
  const snapshot = await story.client.snapshot();
  assert.is((await snapshot.batchGet(KEYS)).length, KEYS.length);
  assert.equal(cluster.sleeps, [2, 2, 2]);
});

test("an expired async commit is rolled back if a secondary has fallen back to two phases", async () => {
  const commitVersions: bigint[] = [];
  const story = new Story(0n, () => commitVersions.length > 0);
  const { script } = story.cluster;
  const lock = { primaryLock: "a" as Key, lockVersion: LOCK_TS, lockType: Op.Put };
  const lockInfo = LockInfo.make({
    ...lock,
    key: "a" as Key,
    useAsyncCommit: true,
    minCommitTs: LOCK_TS + 1n,
    secondaries: ["b" as Key],
  });
  script.set("KvCheckTxnStatus", (call) => {
    assert.ok(call.method === "KvCheckTxnStatus");
    return CheckTxnStatusResponse.make(
      call.request.forceSyncCommit
        ? { action: Action.TTLExpireRollback }
        : { lockTtl: 1, lockInfo },
    );
  });
  script.set("KvCheckSecondaryLocks", () =>
    CheckSecondaryLocksResponse.make({ locks: [LockInfo.make({ ...lock, key: "b" as Key })] }),
  );
  script.set("KvResolveLock", (call) => {
    if (call.method === "KvResolveLock") commitVersions.push(call.request.commitVersion);
    return ResolveLockResponse.make();
  });
  await (await story.client.snapshot()).batchGet(["b"]);
  assert.equal([...new Set(commitVersions)], [0n]);
});

test.run();
