/** Transactions of more keys than one request moves. */
import { setImmediate as turn } from "node:timers/promises";
import * as assert from "uvu/assert";
import type { Key } from "../../../engine/base/bytes.ts";
import { encodeMemcomparable } from "../../../engine/base/memcomparable.ts";
import { Cluster } from "../../../client/core/routing/cluster.ts";
import type { Answer, Clock, Transport } from "../../../client/core/ports.ts";
import { endOrAbort } from "../../../client/core/calls/signals.ts";
import { TxnClient } from "../../../client/core/txn/txn-client.ts";
import {
  BatchGetResponse,
  BatchRollbackResponse,
  CommitResponse,
  KeyError,
  KvPair,
  PrewriteResponse,
  TxnHeartBeatResponse,
  WriteConflict,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import { Error as RegionError } from "../../../engine/protocol/gen/errorpb.ts";
import type { TikvCall, TikvReply } from "../../../engine/protocol/services.ts";
import { suite } from "../../harness.ts";
import { ScriptedCluster } from "../../rig/client/scripted.ts";
import { fails } from "../../rig/client/table.ts";

const test = suite("client: many keys");

const AT_ONCE = 16;

const oneTurn: Clock["sleep"] = (_, signal) => (signal ? endOrAbort(turn(), signal) : turn());

class Story {
  readonly cluster: ScriptedCluster;
  readonly calls: TikvCall[] = [];
  /** Calls that were under way at the same time. */
  most = 0;
  mostPrewrites = 0;
  /** Lets the timers of the client run during each prewrite. */
  isSlow = false;
  readonly client: TxnClient;

  constructor(sleep?: Clock["sleep"], borders: readonly string[] = []) {
    this.cluster = new ScriptedCluster(borders);
    const { ports: jumping, script } = this.cluster;
    const clock = sleep === undefined ? jumping.clock : { ...jumping.clock, sleep };
    const ports = { ...jumping, clock };
    script.set("KvPrewrite", () => PrewriteResponse.make());
    script.set("KvCommit", () => CommitResponse.make());
    script.set("KvBatchRollback", () => BatchRollbackResponse.make());
    script.set("KvTxnHeartBeat", () => TxnHeartBeatResponse.make());
    let now = 0;
    const tikv: Transport["tikv"] = async (address, call, options): Promise<Answer<TikvReply>> => {
      this.calls.push(call);
      now += 1;
      this.most = Math.max(this.most, now);
      if (call.method === "KvPrewrite") this.mostPrewrites = Math.max(this.mostPrewrites, now);
      for (let i = 0; i < 5; i++) await Promise.resolve();
      if (this.isSlow && call.method === "KvPrewrite") await turn();
      now -= 1;
      return ports.transport.tikv(address, call, options);
    };
    const transport = { ...ports.transport, tikv };
    this.client = new TxnClient(new Cluster({ ...ports, transport }, ["pd1:1"], "transactional"));
  }

  async write(keys: number, bytes: number, onePC = false): Promise<void> {
    const transaction = await this.client.begin({ onePC });
    const value = new Uint8Array(bytes);
    for (let i = 0; i < keys; i++) await transaction.put(`key ${i}`, value);
    await transaction.commit();
    await transaction.settled();
  }

  count(method: TikvCall["method"]): number {
    return this.calls.filter((call) => call.method === method).length;
  }
}

test("a store is asked for some portions at a time, so that others are served between", async () => {
  const story = new Story();
  await story.write(100, 20_000);
  assert.is(story.count("KvPrewrite"), 100);
  assert.is(story.most, AT_ONCE);
});

test("small batches for many regions are sent together, up to a limit", async () => {
  for (const [regions, bytes, most] of [
    [200, 10, 200],
    [600, 10, 512],
    [200, 4000, 65],
  ] as const) {
    const keys = Array.from({ length: regions }, (_, i) => `key ${i}` as Key).sort();
    const story = new Story(undefined, keys.slice(1).map(encodeMemcomparable));
    story.isSlow = true;
    await story.write(regions, bytes);
    assert.is(story.count("KvPrewrite"), regions);
    assert.is(story.mostPrewrites, most);
  }
});

test("a first portion that is refused keeps the others at home", async () => {
  const story = new Story();
  const error = KeyError.make({ conflict: WriteConflict.make() });
  story.cluster.script.set("KvPrewrite", () => PrewriteResponse.make({ errors: [error] }));
  await fails(story.write(100, 20_000), "conflict");
  assert.is(story.count("KvPrewrite"), AT_ONCE);
});

test("a portion that is refused keeps the others from being sent again", async () => {
  const story = new Story(oneTurn);
  const error = KeyError.make({ conflict: WriteConflict.make() });
  const hasFirst = (call: TikvCall): boolean =>
    call.method === "KvPrewrite" && call.request.mutations.some(({ key }) => key === "key 0");
  story.cluster.script.set("KvPrewrite", (call) =>
    hasFirst(call) ? PrewriteResponse.make({ errors: [error] }) : undefined,
  );
  await fails(story.write(10, 20_000), "conflict");
  for (let i = 0; i < 10; i++) await turn();
  assert.is(story.count("KvPrewrite"), 10);
});

test("the other secondary keys are committed although one batch is refused", async () => {
  const story = new Story(oneTurn);
  const committed = new Set<string>();
  const asked = new Set<string>();
  story.cluster.script.set("KvCommit", (call) => {
    const keys = call.method === "KvCommit" ? call.request.keys : [];
    const first = keys[0] ?? "";
    const isKnown = asked.has(first);
    asked.add(first);
    const isRefused = keys.includes("key 1" as Key);
    const regionError = isRefused ? { flashbackInProgress: {} } : { staleCommand: {} };
    if (isRefused || !isKnown) {
      return CommitResponse.make({ regionError: RegionError.make(regionError as object) });
    }
    for (const key of keys) committed.add(key);
    return CommitResponse.make();
  });
  await story.write(1100, 1);
  assert.is(committed.size, 1100 - 512);
});

test("reads of many keys go out in portions, and again where the region or a lock says so", async () => {
  const story = new Story();
  const { script } = story.cluster;
  const regionError = RegionError.make({ regionNotFound: { regionId: 1 } });
  let refusedKeys = 0;
  const keys = Array.from({ length: 130_000 }, (_, i) => `key ${i}`);
  script.set("KvBatchGet", (call) => {
    assert.ok(call.method === "KvBatchGet" && call.request.keys.length <= 512);
    if (call.request.keys.length > 0 && refusedKeys < keys.length) {
      refusedKeys += call.request.keys.length;
      return BatchGetResponse.make({ regionError });
    }
    const pairs = call.request.keys.map((key) => KvPair.make({ key }));
    return BatchGetResponse.make({ pairs });
  });
  const snapshot = await story.client.snapshot();
  assert.is((await snapshot.batchGet(keys)).length, keys.length);
});

test("one phase is not tried with more than an entry of the log may hold", async () => {
  for (const [keys, bytes, calls] of [
    [100, 10_000, 1],
    [100, 20_000, 100],
    [16_384, 1, 1],
    [16_385, 1, 33],
  ] as const) {
    const story = new Story();
    await story.write(keys, bytes, true);
    assert.is(story.count("KvPrewrite"), calls);
  }
});

test("a commit that a store finds too large for one phase takes two", async () => {
  const story = new Story();
  const regionError = RegionError.make({ raftEntryTooLarge: { regionId: 1, entrySize: 2 } });
  story.cluster.script.set("KvPrewrite", (call) =>
    PrewriteResponse.make(
      call.method === "KvPrewrite" && call.request.tryOnePc ? { regionError } : {},
    ),
  );
  await story.write(1000, 1, true);
  assert.equal([story.count("KvPrewrite"), story.count("KvCommit")], [3, 3]);
});

test("readers may push a commit in two phases above their own timestamp", async () => {
  const story = new Story();
  const transaction = await story.client.begin({ asyncCommit: false, onePC: false });
  await transaction.put("a", "1");
  await transaction.commit();
  const floors = story.calls.flatMap((call) =>
    call.method === "KvPrewrite" ? [call.request.minCommitTs] : [],
  );
  assert.equal(floors, [transaction.startTs + 1n]);
});

test("the primary of a slow commit is kept alive, whatever its size", async () => {
  for (const keys of [1, 5000]) {
    const [fast, slow] = [new Story(), new Story()];
    slow.isSlow = true;
    for (const story of [fast, slow]) await story.write(keys, 1);
    assert.is(fast.count("KvTxnHeartBeat"), 0);
    assert.ok(slow.count("KvTxnHeartBeat") > 0);
  }
});

test.run();
