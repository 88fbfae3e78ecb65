/** Reads of large values from a store that bounds its replies. */
import * as assert from "uvu/assert";
import type { Key } from "../../../engine/base/bytes.ts";
import { Cluster } from "../../../client/core/routing/cluster.ts";
import type { Transport } from "../../../client/core/ports.ts";
import { RawClient } from "../../../client/core/raw/raw-client.ts";
import { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { KvPair } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall, TikvReply } from "../../../engine/protocol/services.ts";
import { suite } from "../../harness.ts";
import { ScriptedCluster } from "../../rig/client/scripted.ts";

const test = suite("client: large values");

const value = new Uint8Array(1_000_000);
const KEYS = Array.from({ length: 100 }, (_, i) => `k${100 + i}` as Key);

function keysOf({ method, request }: TikvCall): readonly Key[] {
  if (method === "RawBatchGet" || method === "KvBatchGet") return request.keys;
  if (method !== "RawScan" && method !== "KvScan") throw new Error(`unexpected ${method}`);
  const { startKey, reverse, limit } = request;
  const keys = reverse
    ? KEYS.filter((key) => key < startKey).reverse()
    : KEYS.filter((key) => key >= startKey);
  return keys.slice(0, limit);
}

/** `sizes` receives the number of pairs that each request selects. */
async function readersOf(
  maxPairs: number,
  sizes: number[],
): Promise<readonly Pick<RawClient, "scan" | "batchGet">[]> {
  const scripted = new ScriptedCluster().ports;
  const tikv: Transport["tikv"] = (_, call) => {
    const pairs = keysOf(call).map((key) => KvPair.make({ key, value }));
    sizes.push(pairs.length);
    const reply = { method: call.method, response: { pairs, kvs: pairs } } as unknown as TikvReply;
    return Promise.resolve(
      pairs.length > maxPairs
        ? { ok: false, reason: "refused", code: 8, message: "the reply is too large" }
        : { ok: true, reply },
    );
  };
  const ports = { ...scripted, transport: { ...scripted.transport, tikv } };
  const txn = new TxnClient(new Cluster(ports, ["pd1:1"], "transactional"));
  return [
    new RawClient(new Cluster(ports, ["pd1:1"], "raw")),
    await txn.snapshot(),
    await txn.begin(),
  ];
}

test("after one refusal, scans and batch gets read every pair in pages of 4 MiB", async () => {
  const sizes: number[] = [];
  for (const reader of await readersOf(32, sizes)) {
    for (const how of ["forward", "reverse", "batch"]) {
      sizes.length = 0;
      const found: string[] = [];
      const pairs =
        how === "batch" ? await reader.batchGet(KEYS) : reader.scan({ reverse: how === "reverse" });
      for await (const { key } of pairs) found.push(Buffer.from(key).toString());
      assert.equal(how === "reverse" ? found.reverse() : found, KEYS);
      assert.is(Math.max(...sizes.slice(2)), 4);
    }
  }
});

test("a single pair that is too large ends the read", async () => {
  const sizes: number[] = [];
  for (const reader of await readersOf(0, sizes)) {
    sizes.length = 0;
    assert.is(await reader.scan().next().catch(String), "ClientError: the reply is too large");
    assert.equal(sizes, [100, 16, 1]);
  }
});

test.run();
