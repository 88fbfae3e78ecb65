import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import { suite } from "../../harness.ts";
import { commitCall, lockCall, prewriteCall, said } from "../../rig/store/calls.ts";
import { RunningCluster } from "../../rig/store/clients.ts";
import { encodeKey } from "../../../engine/mvcc/keys.ts";
import { plant } from "../../rig/store/planting.ts";

const test = suite("store: unusual requests");

function resolveAll(store: RunningCluster, commitVersion: bigint): kv.KeyError | undefined {
  const request = kv.ResolveLockRequest.make({
    context: store.context(),
    startVersion: 10n,
    commitVersion,
  });
  return (store.send({ method: "KvResolveLock", request }).response as kv.ResolveLockResponse)
    .error;
}

test("KvResolveLock reports an error in a batch of locks that is not the last", () => {
  const store = new RunningCluster(1);
  const mutations = Array.from({ length: 300 }, (_, i) => kv.Mutation.make({ key: Key(`k${i}`) }));
  store.send(prewriteCall(store.context(), "a", "v", 10n, { minCommitTs: 30n }));
  store.send(prewriteCall(store.context(), "a", "v", 10n, { mutations }));
  assert.is(resolveAll(store, 20n)?.commitTsExpired?.key, "a");
  assert.is(resolveAll(store, 30n), undefined);
});

test("a secondary key whose minCommitTs the client has ignored is committed at that timestamp", () => {
  const store = new RunningCluster(1);
  const prewrite = (key: string, minCommitTs: bigint, secondaries: Key[]): bigint => {
    const options = { primaryLock: Key("a"), useAsyncCommit: true, minCommitTs, secondaries };
    const { response } = store.send(prewriteCall(store.context(), key, "v", 10n, options));
    return (response as kv.PrewriteResponse).minCommitTs;
  };
  const commitTs = prewrite("a", 20n, [Key("b")]);
  const promised = prewrite("b", commitTs + 10n, []);
  const valueAt = (version: bigint): string => {
    const request = kv.GetRequest.make({ context: store.context(), key: Key("b"), version });
    const { error, value } = store.send({ method: "KvGet", request }).response as kv.GetResponse;
    assert.is(error, undefined);
    return Buffer.from(value).toString();
  };
  assert.is(resolveAll(store, commitTs - 1n)?.commitTsExpired?.key, "a");
  const { response } = store.send(commitCall(store.context(), "b", 10n, commitTs));
  assert.is((response as kv.CommitResponse).error?.commitTsExpired?.key, "b");
  store.send(commitCall(store.context(), "a", 10n, commitTs));
  assert.is(resolveAll(store, commitTs), undefined);
  assert.equal([promised - 1n, promised].map(valueAt), ["", "v"]);
});

test("KvResolveLock reports a malformed lock record, behind which it cannot scan", () => {
  const store = new RunningCluster(1);
  plant(store, "lock", [{ key: encodeKey(Key("a")), value: Uint8Array.of(0) }]);
  store.send(prewriteCall(store.context(), "b", "v", 10n));
  assert.match(resolveAll(store, 20n)?.abort ?? "", /^damaged record/);
});

test("KvCleanup reports the commit of a transaction whose late fair lock is on the key", () => {
  const store = new RunningCluster(1);
  store.send(prewriteCall(store.context(), "k", "v", 10n));
  store.send(commitCall(store.context(), "k", 10n, 20n));
  const wakeUpMode = kv.PessimisticLockWakeUpMode.WakeUpModeForceLock;
  assert.is(said(store.send(lockCall(store.context(), "k", 10n, { wakeUpMode }))), "done");
  const request = kv.CleanupRequest.make({
    context: store.context(),
    key: Key("k"),
    startVersion: 10n,
  });
  assert.equal(
    store.send({ method: "KvCleanup", request }).response,
    kv.CleanupResponse.make({ commitVersion: 20n }),
  );
});

test.run();
