/**
 * Reads of what may have been collected. TiKV's stores, unlike Rutile's, answer them with what is
 * left, so that the client has to know better.
 */
import * as assert from "uvu/assert";
import type { Key } from "../../../engine/base/bytes.ts";
import { buildTag, LATEST_LEVEL } from "../../../engine/base/features.ts";
import { Cluster } from "../../../client/core/routing/cluster.ts";
import type { Ports, Transport } from "../../../client/core/ports.ts";
import type { Snapshot } from "../../../client/core/reads/snapshot.ts";
import { TxnClient } from "../../../client/core/txn/txn-client.ts";
import {
  BatchGetResponse,
  GetResponse,
  KeyError,
  KvPair,
  ScanResponse,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import { GetGCSafePointResponse } from "../../../engine/protocol/gen/pdpb.ts";
import { withTikv } from "../../../sim/workloads/calls.ts";
import { failureOf } from "../../../sim/workloads/library.ts";
import { suite } from "../../harness.ts";
import { CLUSTER, ScriptedCluster } from "../../rig/client/scripted.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";
import { fails } from "../../rig/client/table.ts";

const test = suite("client: old reads");

const UNIMPLEMENTED = 12;
const LONG_MS = 400_000;

/** Stores that have one key, and a placement driver whose calls are noted. */
class Story {
  readonly cluster = new ScriptedCluster();
  readonly asked: string[] = [];
  readonly client: TxnClient;

  /** `old`: the placement driver is of a version that knows one safe point only. */
  constructor(old: boolean, gitHash: string = "") {
    const { ports, script } = this.cluster;
    const pairs = [KvPair.make({ key: "a" as Key, value: Uint8Array.of(1) })];
    script.set("KvGet", () => GetResponse.make({ value: Uint8Array.of(1) }));
    script.set("KvBatchGet", () => BatchGetResponse.make({ pairs }));
    script.set("KvScan", () => ScanResponse.make({ pairs }));
    const pd: Transport["pd"] = async (endpoint, call, options) => {
      this.asked.push(call.method);
      if (call.method === "GetStore") {
        const answer = await ports.transport.pd(endpoint, call, options);
        if (!answer.ok || answer.reply.method !== "GetStore") return answer;
        const { response } = answer.reply;
        const store = response.store && { ...response.store, gitHash };
        return { ok: true, reply: { method: call.method, response: { ...response, store } } };
      }
      if (!old) return ports.transport.pd(endpoint, call, options);
      if (call.method === "GetGCState") {
        const message = "unknown method GetGCState";
        return { ok: false, reason: "refused", code: UNIMPLEMENTED, message };
      }
      if (call.method !== "GetGCSafePoint") return ports.transport.pd(endpoint, call, options);
      const header = { clusterId: CLUSTER, error: undefined };
      const response = GetGCSafePointResponse.make({ header, safePoint: this.cluster.safePoint });
      return { ok: true, reply: { method: call.method, response } };
    };
    const told: Ports = { ...ports, transport: { ...ports.transport, pd } };
    this.client = new TxnClient(new Cluster(told, ["pd1:1"], "transactional"));
  }
}

const READS: readonly ((snapshot: Snapshot) => Promise<unknown>)[] = [
  (snapshot) => snapshot.get("a"),
  (snapshot) => snapshot.batchGet(["a"]),
  (snapshot) => snapshot.scan().next(),
];

for (const old of [false, true]) {
  const version = old ? "before version 9" : "of today";

  test(`what may be gone is not read, by the word of a PD ${version}`, async () => {
    const { cluster, client } = new Story(old);
    const snapshot = await client.snapshot();
    cluster.nowMs += LONG_MS;
    for (const read of READS) await read(snapshot);
    cluster.safePoint = snapshot.timestamp;
    for (const read of READS) await read(snapshot);
    cluster.safePoint += 1n;
    for (const read of READS) await fails(read(snapshot), "expired");
    assert.equal(cluster.sleeps, []);
  });
}

test("reads at a recent timestamp do not ask for the safe point", async () => {
  const { client, asked } = new Story(false);
  const snapshot = await client.snapshot();
  asked.length = 0;
  for (const read of READS) await read(snapshot);
  assert.equal(asked, ["GetRegion", "GetStore"]);
});

test("a stale read asks PD for the safe point only if the stores may be TiKV's", async () => {
  const askedBy = async (gitHash: string): Promise<string[]> => {
    const { client, asked } = new Story(false, gitHash);
    const snapshot = await client.snapshot(1n, { staleRead: true });
    for (const read of READS) await read(snapshot);
    return asked.filter((method) => method === "GetGCState" || method === "Tso");
  };
  assert.equal(await askedBy(buildTag(LATEST_LEVEL)), []);
  assert.is((await askedBy("")).length, READS.length);
});

test("a snapshot of the future refuses every read, until the oracle has reached it", async () => {
  const { cluster, client, asked } = new Story(false);
  const snapshot = await client.snapshot((await client.timestamp()) + 100n);
  for (const read of READS) await fails(read(snapshot), "misuse");
  assert.not.ok(asked.includes("GetStore"));
  cluster.timestamp += 100n;
  asked.length = 0;
  for (const read of READS) await read(snapshot);
  assert.is(asked.filter((method) => method === "Tso").length, 1);
});

test("a transaction that a store refuses as too old may be retried from the start", async () => {
  const { cluster, client } = new Story(false);
  const abort =
    "GC life time is shorter than transaction duration, transaction starts at 1, GC safe point is 2";
  const refusal = GetResponse.make({ error: KeyError.make({ abort }) });
  cluster.script.set("KvGet", () => refusal);
  await fails((await client.snapshot(1n)).get("a"), "expired");
  let attempts = 0;
  await client.transaction(async (t) => {
    attempts += 1;
    if (attempts === 2) cluster.script.set("KvGet", () => GetResponse.make({ notFound: true }));
    await t.get("a");
  });
  assert.is(attempts, 2);
});

test("an invalid timestamp is refused before any call is sent", async () => {
  const { client, asked } = new Story(false);
  for (const timestamp of [-1n, 0n, 1n << 64n]) await fails(client.snapshot(timestamp), "misuse");
  assert.equal(asked, []);
});

test("a record that cannot be read is no conflict: nothing is tried again", async () => {
  const { cluster, client } = new Story(false);
  const abort = "damaged record: corrupt at offset 3 of write 61";
  cluster.script.set("KvGet", () => GetResponse.make({ error: KeyError.make({ abort }) }));
  let attempts = 0;
  const told = client.transaction(async (t) => {
    attempts += 1;
    await t.get("a");
  });
  await fails(told, "refused");
  assert.is(attempts, 1);
});

test("a read without a snapshot is repeated once if a store refuses its timestamp", async () => {
  const cluster = new SimulatedCluster("repeated reads", 1);
  await cluster.run(async (_, ports) => {
    await cluster.clientOf(ports).put("key", "value");
    let refusals = 0;
    const refusing = withTikv(ports, async (...call) => {
      const answer = await ports.transport.tikv(...call);
      if (!answer.ok || refusals-- <= 0) return answer;
      const error = KeyError.make({ abort: "GC life time is shorter than transaction duration" });
      const reply = { ...answer.reply, response: { ...answer.reply.response, error } };
      return { ok: true, reply: reply as typeof answer.reply };
    });
    const client = cluster.clientOf(refusing);
    for (const read of [
      () => client.get("key"),
      () => client.getWithCommitTs("key"),
      async () => (await client.batchGet(["key", "other"]))[0],
      async () => (await client.scan().next()).value,
    ]) {
      refusals = 1;
      assert.ok(await read());
      refusals = 2;
      assert.is((await failureOf(read()))?.reason, "expired");
    }
  });
});

test.run();
