import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { Timestamp } from "../../../engine/base/timestamp.ts";
import { encodeKey, versionKey } from "../../../engine/mvcc/keys.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { suite } from "../../harness.ts";
import { commitCall, getCall, prewriteCall, said } from "../../rig/store/calls.ts";
import { RunningCluster } from "../../rig/store/clients.ts";

const test = suite("store: raw and transactional keys");

const LONG = "t".repeat(300);

const deleteAll = (store: RunningCluster): TikvCall => ({
  method: "RawDeleteRange",
  request: kv.RawDeleteRangeRequest.make({ context: store.context() }),
});

function rawKeysOf(store: RunningCluster): string[] {
  const request = kv.RawScanRequest.make({ context: store.context(), limit: 9 });
  const { kvs } = store.send({ method: "RawScan", request }).response as kv.RawScanResponse;
  return kvs.map(({ key }) => key);
}

test("a raw range deletion spares a prewrite that is only in the log", () => {
  const store = new RunningCluster(1);
  const node = store.nodes[0]!;
  // The entry is not applied before the disk has confirmed it.
  node.stalled = true;
  store.ask(node, prewriteCall(store.context(), "k", LONG, 10n));
  store.run(100);
  store.ask(node, deleteAll(store));
  store.unstall(node);
  store.run(500);
  assert.is(said(store.send(commitCall(store.context(), "k", 10n, 20n))), "done");
  assert.match(said(store.send(getCall(store.context(), "k", 30n))), LONG);
  assert.equal(store.send(deleteAll(store)).response, kv.RawDeleteRangeResponse.make());
  assert.match(said(store.send(getCall(store.context(), "k", 30n))), LONG);
});

test("a raw range deletion removes many slices of keys between transactional values", () => {
  const store = mixedStore();
  const lookalike = versionKey(encodeKey(Key("order/1")), Timestamp(9n));
  store.put([lookalike], LONG);
  for (const prefix of ["a/", "b/", "order/", "z/"]) {
    const keys = Array.from({ length: 600 }, (_, i) => `${prefix}${i}`);
    store.put(keys, "raw");
  }
  assert.equal(store.send(deleteAll(store)).response, kv.RawDeleteRangeResponse.make());
  assert.equal(rawKeysOf(store), []);
  for (const key of ["a/0", "order/1", "order/59"])
    assert.match(said(store.send(getCall(store.context(), key, 200n))), LONG);
});

test("a raw range deletion between transactional values finds a put that is only in the log", () => {
  const store = mixedStore();
  const node = store.nodes[0]!;
  node.stalled = true;
  const request = kv.RawPutRequest.make({ context: store.context(), key: Key("late") });
  store.ask(node, { method: "RawPut", request });
  store.run(100);
  store.ask(node, deleteAll(store));
  store.run(100);
  store.unstall(node);
  store.run(500);
  assert.equal(rawKeysOf(store), []);
});

test("a raw range deletion between transactional values ends when its call is cancelled", () => {
  const store = mixedStore();
  const node = store.nodes[0]!;
  node.stalled = true;
  store.ask(node, prewriteCall(store.context(), "k", "v", 300n));
  store.run(100);
  const ticket = store.ask(node, deleteAll(store));
  store.run(100);
  node.inbox.push({ type: "cancelled", ticket });
  store.run(100);
  store.unstall(node);
  store.run(500);
  assert.is(rawKeysOf(store).length, 9);
});

test("on a slow disk, a raw range deletion between transactional values gets its blocks", () => {
  const store = mixedStore();
  store.slowDown(store.nodes[0]!, 4096);
  const send = () => store.send(deleteAll(store)).response as kv.RawDeleteRangeResponse;
  let response = send();
  for (let i = 0; i < 10 && response.regionError !== undefined; i++) response = send();
  assert.equal([response, rawKeysOf(store)], [kv.RawDeleteRangeResponse.make(), []]);
});

test("a raw key that looks like a version stays raw, also under UnsafeDestroyRange", () => {
  const store = new RunningCluster(1);
  const lookalike = versionKey(encodeKey(Key("k")), Timestamp(9n));
  store.put([lookalike], LONG);
  store.send(prewriteCall(store.context(), "k", LONG, 10n));
  store.send(commitCall(store.context(), "k", 10n, 20n));
  assert.equal(rawKeysOf(store), [lookalike]);
  const request = kv.UnsafeDestroyRangeRequest.make({ startKey: Key("a"), endKey: Key("z") });
  const destroy = (): string =>
    (store.send({ method: "UnsafeDestroyRange", request }).response as { error: string }).error;
  assert.match(destroy(), "holds raw keys");
  store.delete([lookalike]);
  assert.equal([rawKeysOf(store), destroy()], [[], ""]);
});

function mixedStore(): RunningCluster {
  const store = new RunningCluster(1);
  for (let i = 0n; i < 60n; i++) {
    const key = `${i % 2n === 0n ? "a" : "order"}/${i}`;
    store.send(prewriteCall(store.context(), key, LONG, 10n + 2n * i));
    store.send(commitCall(store.context(), key, 10n + 2n * i, 11n + 2n * i));
    store.put([`cache/${i}`], LONG);
  }
  return store;
}

const rangeIn = (store: RunningCluster, prefix: string) => ({
  context: store.context(),
  startKey: Key(`${prefix}/`),
  endKey: Key(`${prefix}0`),
});

test("on a slow disk with a cold cache, each kind can delete its own range", () => {
  const store = mixedStore();
  const range = (prefix: string) => rangeIn(store, prefix);
  const calls: TikvCall[] = [
    { method: "UnsafeDestroyRange", request: kv.UnsafeDestroyRangeRequest.make(range("order")) },
    { method: "RawDeleteRange", request: kv.RawDeleteRangeRequest.make(range("cache")) },
    { method: "KvDeleteRange", request: kv.DeleteRangeRequest.make(range("a")) },
  ];
  for (const call of calls) {
    store.slowDown(store.nodes[0]!, 4096);
    const send = () => store.send(call).response as kv.DeleteRangeResponse;
    let { error, regionError } = send();
    const repetitions = call.method === "RawDeleteRange" ? 20 : 0;
    for (let i = 0; i < repetitions && regionError !== undefined; i++)
      ({ error, regionError } = send());
    assert.equal([call.method, error, regionError], [call.method, "", undefined]);
  }
});

test("a range deletion keeps its blocks while others in its region succeed", () => {
  const store = mixedStore();
  const deleteRaw = (prefix: string): kv.RawDeleteRangeResponse => {
    const request = kv.RawDeleteRangeRequest.make(rangeIn(store, prefix));
    return store.send({ method: "RawDeleteRange", request }).response as kv.RawDeleteRangeResponse;
  };
  store.slowDown(store.nodes[0]!, 4096);
  let response = deleteRaw("cache");
  assert.ok(response.regionError?.readIndexNotReady, "the first attempt lacks a block");
  // The Rust client repeats a call ten times.
  for (let i = 0; i < 10 && response.regionError !== undefined; i++) {
    assert.is(deleteRaw("z").regionError, undefined);
    response = deleteRaw("cache");
  }
  assert.equal([response.error, response.regionError], ["", undefined]);
});

test.run();
