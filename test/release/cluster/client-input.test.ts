/**
 * The client against a real store: large values, oversized writes, wrong endpoints and `/config`.
 */
import * as assert from "uvu/assert";
import { Context, GetRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { ClientError, connectRaw, connectTxn } from "../../../client/index.ts";
import { GrpcTransport } from "../../../client/node/transport.ts";
import { suite } from "../../harness.ts";
import { startSmallCluster } from "../../rig/server/small-cluster.ts";

const test = suite("cluster/client input");

const MIB = 1 << 20;
const failureOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => "ok",
    (error: unknown) =>
      error instanceof ClientError ? `${error.reason}: ${error.message}` : String(error),
  );

test("large values are written up to the store's limit and read in pages", async () => {
  const cluster = await startSmallCluster({ tikv: { "raftstore.raft-entry-max-size": 16 * MIB } });
  const backoffs: string[] = [];
  const options = {
    log: (event: object) => {
      if ("class" in event) backoffs.push(String(event.class));
    },
  };
  const [raw, txn] = [connectRaw(cluster.pd, options), connectTxn(cluster.pd, options)];
  try {
    const value = new Uint8Array(10 * MIB);
    const names = ["1", "2", "3", "4", "5", "6", "7"];
    for (const name of names) {
      await raw.client.put(`r/${name}`, value, { timeoutMs: 60_000 });
      await txn.client.transaction((t) => t.put(`t/${name}`, value));
    }
    for (const [prefix, reader] of [
      ["r/", raw.client],
      ["t/", await txn.client.begin()],
    ] as const) {
      for (const reverse of [false, true]) {
        const found: string[] = [];
        for await (const { key } of reader.scan({ prefix, reverse }))
          found.push(Buffer.from(key).toString().slice(2));
        assert.equal(reverse ? found.reverse() : found, names);
      }
      assert.is((await reader.batchGet(names.map((name) => prefix + name))).length, names.length);
    }
    backoffs.length = 0;
    const huge = new Uint8Array(100 * MIB);
    assert.match(await failureOf(raw.client.put("r/huge", huge)), /^refused: /);
    assert.match(
      await failureOf(txn.client.transaction((t) => t.put("t/huge", huge))),
      /^refused: /,
    );
    assert.not.ok(backoffs.includes("store_rpc"), "neither write was retried");
  } finally {
    raw.close();
    txn.close();
    await cluster.stop();
  }
});

test("a wrong endpoint is named, an encoding error fails one call, and /config has TiKV's keys", async () => {
  const cluster = await startSmallCluster();
  const { addr = "", "status-addr": statusAddr = "" } = cluster.store.endpoints;
  const wrong = connectRaw(addr);
  const right = connectRaw(cluster.pd);
  const transport = new GrpcTransport();
  try {
    // Waits until the store serves.
    await right.client.get("k", { timeoutMs: 60_000 });
    assert.match(
      await failureOf(wrong.client.get("k", { timeoutMs: 3000 })),
      `${addr}: not a PD endpoint`,
    );
    const [bad, good] = await Promise.all(
      [1.5 as unknown as bigint, 1n].map((version) =>
        transport.tikv(
          addr,
          { method: "KvGet", request: GetRequest.make({ context: Context.make(), version }) },
          { timeoutMs: 20_000, signal: undefined },
        ),
      ),
    );
    assert.match(bad?.ok === false ? bad.message : "", /^cannot encode the request/);
    assert.is(good?.ok, true);
    const { storage } = (await (await fetch(`http://${statusAddr}/config`)).json()) as {
      storage: Record<string, unknown>;
    };
    assert.is(storage["max-key-size"], "8KiB");
    assert.type(storage["segmentBytes"], "number");
  } finally {
    wrong.close();
    right.close();
    transport.close();
    await cluster.stop();
  }
});

test.run();
