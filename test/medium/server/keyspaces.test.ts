/** Keyspaces on real nodes: `rutile/client`, the HTTP routes, settings and version mismatches. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { ClientError, connectRaw, connectTxn, type KeyValue } from "../../../client/index.ts";
import { pdSettings } from "../../../server/config/pd.ts";
import { type TikvFile, tikvSettings } from "../../../server/config/tikv.ts";
import { apiVersionProblem } from "../../../runtime/files/raw-ttl.ts";
import { suite } from "../../harness.ts";
import { startSmallCluster } from "../../rig/server/small-cluster.ts";

const test = suite("keyspaces on real nodes");

async function listed(pairs: AsyncIterable<KeyValue>): Promise<string> {
  const found: string[] = [];
  for await (const { key, value } of pairs)
    found.push(`${Buffer.from(key).toString()}=${Buffer.from(value).toString()}`);
  return found.join(" ");
}

async function assertRefused(operation: Promise<unknown>, message: RegExp): Promise<void> {
  const error = await operation.catch((thrown: unknown) => thrown);
  assert.ok(error instanceof ClientError, `no error that matches ${message}`);
  assert.match(error.message, message);
  assert.is(error.reason, "refused");
}

async function assertMismatch(
  pd: string,
  keyspace: string | undefined,
  message: RegExp,
): Promise<void> {
  const [raw, txn] = [connectRaw(pd, { keyspace }), connectTxn(pd, { keyspace })];
  try {
    await assertRefused(raw.client.put("a", "1"), message);
    await assertRefused(raw.client.batchGet(["a"]), message);
    await assertRefused(raw.client.deleteRange("", ""), message);
    await assertRefused(listed(raw.client.scan()), message);
    await assertRefused(listed((await txn.client.snapshot()).scan()), message);
    await assertRefused(
      txn.client.transaction(async (t) => t.put("a", "1")),
      message,
    );
  } finally {
    raw.close();
    txn.close();
  }
}

async function checkRoutes(pd: string): Promise<void> {
  const call = async (method: string, path: string, body?: object): Promise<string> => {
    const init = body === undefined ? { method } : { method, body: JSON.stringify(body) };
    const response = await fetch(`http://${pd}/pd/api/v2/${path}`, init);
    return `${response.status} ${JSON.stringify(await response.json())}`;
  };
  assert.match(
    await call("POST", "keyspaces/id", { id: 7, name: "old" }),
    '200 {"id":7,"name":"old","state":"ENABLED"',
  );
  assert.match(await call("POST", "keyspaces", { name: "old" }), '400 "keyspace already exists');
  assert.match(await call("POST", "keyspaces", { name: "a/\u20ac" }), '400 "a keyspace name must');
  assert.match(await call("GET", "keyspaces?limit=1"), /"DEFAULT".*"next_page_token":"7"/);
  assert.match(await call("GET", "keyspaces/id/8"), "404");
  const edit = { config: { owner: "web" }, preconditions: { owner: null } };
  assert.match(await call("PATCH", "keyspaces/old/config", edit), '"owner":"web"');
  assert.match(await call("PATCH", "keyspaces/old/config", edit), "409");
  assert.match(
    await call("PATCH", "keyspaces/old/config", { config: { a: "\ud800" } }),
    "valid Unicode",
  );
  assert.match(await call("PUT", "keyspaces/old/state", { state: "disabled" }), "DISABLED");
  assert.match(await call("GET", "gc/safepoint/7"), '200 {"keyspace_id":7,"safe_point":');
}

test("a version 2 cluster serves raw keys with TTL and transactions by keyspace", async () => {
  const cluster = await startSmallCluster({
    pd: { "keyspace.pre-alloc": ["shop"] },
    tikv: { "storage.api-version": 2 },
  });
  const raw = connectRaw(cluster.pd, { keyspace: "shop" });
  const txn = connectTxn(cluster.pd, { keyspace: "shop" });
  const other = connectRaw(cluster.pd, { keyspace: "DEFAULT" });
  const [disabled, unknown] = [
    connectRaw(cluster.pd, { keyspace: "old" }),
    connectRaw(cluster.pd, { keyspace: "none" }),
  ];
  try {
    await raw.client.batchPut(
      [
        ["", "empty"],
        ["a", "raw"],
      ],
      { ttlSeconds: 600 },
    );
    await other.client.put("a", "other");
    await txn.client.transaction(async (t) => t.put("a", "txn"));
    assert.is(await listed(other.client.scan({ reverse: true })), "a=other");
    await other.client.deleteRange("", "");
    assert.is(await listed(raw.client.scan()), "=empty a=raw");
    assert.is(await listed((await txn.client.snapshot()).scan()), "a=txn");
    assert.ok((await raw.client.ttl("a"))! > 500);
    await raw.client.put("k".repeat(8188), "longest");
    await assertRefused(raw.client.put("k".repeat(8189), ""), /size: 8193, limit: 8192/);
    await assertRefused(raw.client.get("a", { columnFamily: "write" }), /default column family/);
    await assertMismatch(
      cluster.pd,
      undefined,
      /request has V1, the store has storage.api-version = 2/,
    );
    await checkRoutes(cluster.pd);
    await assertRefused(disabled.client.get("a"), /^keyspace old is DISABLED$/);
    await assertRefused(unknown.client.get("a"), /^keyspace none does not exist$/);
  } finally {
    for (const { close } of [raw, txn, other, disabled, unknown]) close();
    await cluster.stop();
  }
});

test("a version 1 cluster refuses clients with a keyspace", async () => {
  const cluster = await startSmallCluster();
  try {
    await assertMismatch(
      cluster.pd,
      "DEFAULT",
      /request has V2, the store has storage.api-version = 1/,
    );
  } finally {
    await cluster.stop();
  }
});

test("a directory keeps its API version once it has a log", () => {
  for (const isV2 of [false, true]) {
    const directory = mkdtempSync(join(tmpdir(), "rutile-version-"));
    assert.is(apiVersionProblem(directory, !isV2), undefined);
    assert.is(apiVersionProblem(directory, isV2), undefined);
    writeFileSync(join(directory, "log-0000000000000001"), "");
    assert.match(apiVersionProblem(directory, !isV2) ?? "", `was written with ${isV2 ? 2 : 1}`);
    assert.is(apiVersionProblem(directory, isV2), undefined);
    rmSync(directory, { recursive: true });
  }
});

const storeProblem = (file: TikvFile): string =>
  JSON.stringify(tikvSettings({ pdEndpoints: ["127.0.0.1:1"] }, file, 1));

test("invalid settings and options are refused by name", () => {
  assert.match(storeProblem({ "storage.api-version": 3 }), "storage.api-version must be 1 or 2");
  assert.match(
    storeProblem({ "storage.api-version": 2, "storage.enable-ttl": false }),
    "storage.enable-ttl must be true",
  );
  const pd = pdSettings({}, { "keyspace.pre-alloc": ["a b"] }, { seed: 1, clusterIdSeed: 1n });
  assert.match(pd.ok ? "" : pd.detail, 'keyspace.pre-alloc has "a b"');
  assert.throws(() => connectRaw("127.0.0.1:1", { keyspace: "" }), /keyspace must be a name/);
});

test.run();
