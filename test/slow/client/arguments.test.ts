/** Calls from untyped programs: which are refused, and which work. */
import * as assert from "uvu/assert";
import { Cluster } from "../../../client/core/routing/cluster.ts";
import { RawClient } from "../../../client/core/raw/raw-client.ts";
import { TxnClient } from "../../../client/core/txn/txn-client.ts";
import type { Ports } from "../../../client/core/ports.ts";
import { Backoff } from "../../../client/core/calls/backoff.ts";
import { GetStoreResponse } from "../../../engine/protocol/gen/pdpb.ts";
import { Store, StoreState } from "../../../engine/protocol/gen/metapb.ts";
import { ClientError, connectRaw } from "../../../client/index.ts";
import { suite } from "../../harness.ts";
import { ScriptedCluster } from "../../rig/client/scripted.ts";

const test = suite("client: arguments and errors");

const untyped = (value: unknown): never => value as never;
const rawOf = (ports: Ports, endpoints = ["pd1:1"]): RawClient =>
  new RawClient(new Cluster(ports, endpoints, "raw"));

async function outcome(call: () => unknown): Promise<string> {
  try {
    await call();
    return "ok";
  } catch (error) {
    return error instanceof ClientError ? `${error.reason}: ${error.message}` : String(error);
  }
}

test("a call that would not do what it says is misuse, and sends nothing", async () => {
  const script = new ScriptedCluster();
  const raw = rawOf(script.ports);
  const txn = new TxnClient(new Cluster(script.ports, ["pd1:1"], "transactional"));
  const t = await txn.begin();
  const snapshot = await txn.snapshot();
  const cases: (readonly [string, () => unknown])[] = [
    ["keys must be an array", () => t.lockKeys(untyped("t/price"))],
    ["keys must be an array", () => raw.batchDelete(untyped(Uint8Array.of(1)))],
    [
      'isolation must be "snapshot", "serializable" or "read_committed"',
      () => txn.begin(untyped({ isolation: "repeatable_read" })),
    ],
    ['unknown option "after": use from', () => txn.watch(untyped({ after: 5n })).next()],
    ["the end of deleteRange must be", () => raw.deleteRange("b/", untyped(undefined))],
    [
      "prefix is undefined",
      () => txn.deleteRange(untyped({ prefix: undefined, start: "a", end: "b" })),
    ],
    ["start is null", () => txn.deleteRange(untyped({ prefix: "a", start: null }))],
    ["end is undefined", () => txn.deleteRange(untyped({ prefix: "a", end: undefined }))],
    ["prefix is undefined", () => txn.watch(untyped({ prefix: undefined })).next()],
    ["prefix is undefined", () => raw.coprocessor("p", untyped({ prefix: undefined })).next()],
    ['unknown option "limit"', () => txn.watch(untyped({ limit: 5 })).next()],
    [
      'unknown option "expireInMs": pass ttlSeconds',
      () => raw.put("k", "v", untyped({ expireInMs: 5 })),
    ],
    [
      'unknown option "id": the options are timeoutMs, signal',
      () => t.get("k", untyped({ id: 1 })),
    ],
    ["priority must be", () => txn.begin(untyped({ priority: 1 }))],
    ["priority must be", () => connectRaw("127.0.0.1:1", untyped({ priority: "urgent" }))],
    [
      'unknown option "loadShedding"',
      () => connectRaw("127.0.0.1:1", untyped({ loadShedding: true })),
    ],
    [
      "unknown option tls.caPath",
      () => connectRaw("127.0.0.1:1", untyped({ tls: { caPath: "a" } })),
    ],
    ["pairs[0] must be [key, value]", () => raw.batchPut(untyped(["ke", "va"]))],
    ['unknown option "ttl": pass ttlSeconds', () => raw.put("k", "v", untyped({ ttl: 5 }))],
    [
      'unknown option "pesimistic": use pessimistic',
      () => txn.begin(untyped({ pesimistic: true })),
    ],
    ["pessimistic must be true or false", () => txn.begin(untyped({ pessimistic: "true" }))],
    ["replicaRead must be", () => txn.snapshot(7n, untyped({ replicaRead: "nearest" }))],
    ["matchLabels must be", () => txn.begin(untyped({ matchLabels: ["zone=a"] }))],
    ["the timestamp must be", () => txn.snapshot(untyped(1_700_000_000_000))],
    ["the body of a transaction", () => txn.transaction(untyped({}))],
    ["endpoints must be", () => connectRaw(untyped(undefined))],
    ["tls must be", () => connectRaw("127.0.0.1:1", untyped({ tls: false }))],
    ['unknown option "ssl"', () => connectRaw("127.0.0.1:1", untyped({ ssl: {} }))],
    ["the list of PD endpoints is empty", () => rawOf(script.ports, []).get("k")],
  ];
  for (const reader of [raw, t, snapshot]) {
    cases.push(
      ["options must be an object", () => reader.scan(untyped("b/")).next()],
      [
        'unknown option "startKey": use start',
        () => reader.scan(untyped({ startKey: "b" })).next(),
      ],
      ['unknown option "cursor": use after', () => reader.scan(untyped({ cursor: "b" })).next()],
      ["prefix is undefined", () => reader.scan(untyped({ prefix: undefined })).next()],
      ["start is above end", () => reader.scan({ start: "b", end: "a", reverse: true }).next()],
      ["timeoutMs must be a number", () => reader.get("k", untyped({ timeoutMs: "5s" }))],
      ["signal must be", () => reader.get("k", untyped({ signal: new AbortController() }))],
      ["keys must be an array", () => reader.batchGet(untyped("ab"))],
    );
  }
  for (const [text, call] of cases) assert.match(await outcome(call), `misuse: ${text}`);
  assert.equal(script.calls, []);
});

test("calls may share their options, and an undefined one means its default", async () => {
  const warnings: string[] = [];
  const raw = rawOf({ ...new ScriptedCluster().ports, warn: (text) => void warnings.push(text) });
  const shared = { timeoutMs: Infinity, ttlSeconds: 0, limit: 5, requestId: undefined };
  await raw.batchPut(new Map([["k", "v"]]), shared);
  assert.equal(await raw.get("k", shared), Uint8Array.of(118));
  assert.ok((await raw.scan({ start: undefined, end: undefined, after: undefined }).next()).value);
  await raw.deleteRange("a", "");
  assert.equal(warnings, []);
});

test("a prefix selects its keys, within start and end", async () => {
  const raw = rawOf(new ScriptedCluster(["b/2"]).ports);
  await raw.batchPut(["a", "b/", "b/1", "b/2", "b0"].map((key) => [key, key]));
  await raw.put(Uint8Array.of(255, 255, 1), "last");
  const scanned = async (options: Parameters<RawClient["scan"]>[0]): Promise<string> => {
    const values: string[] = [];
    for await (const { value } of raw.scan(options)) values.push(Buffer.from(value).toString());
    return values.join(" ");
  };
  assert.is(await scanned({ prefix: "b/" }), "b/ b/1 b/2");
  assert.is(await scanned({ prefix: "b/", start: "b/1", end: "z", reverse: true }), "b/2 b/1");
  assert.is(await scanned({ prefix: "b/", start: "c" }), "");
  assert.is(await scanned({ prefix: Uint8Array.of(255, 255) }), "last");
});

test("raw writes set for_cas", async () => {
  const script = new ScriptedCluster();
  for (const method of ["RawPut", "RawBatchPut", "RawDelete", "RawBatchDelete"] as const) {
    script.script.set(method, ({ request }) => ({
      error: "forCas" in request && request.forCas ? "" : method,
    }));
  }
  const raw = rawOf(script.ports);
  const writes = [
    () => raw.put("k", "v"),
    () => raw.batchPut([["k", "v"]]),
    () => raw.delete("k"),
    () => raw.batchDelete(["k"]),
  ];
  for (const write of writes) assert.is(await outcome(write), "ok");
});

test("a timeout names the elapsed time, the address and the cause", async () => {
  const raw = rawOf(new ScriptedCluster().ports, ["pd2:1"]);
  assert.match(
    await outcome(() => raw.get("k")),
    /^timeout: timed out after 20\.0 s: .*pd2:1: connection refused/,
  );
});

test("an unknown store and a tombstone count as removed, without retries", async () => {
  const response = GetStoreResponse.make({
    store: Store.make({ address: "s:1", state: StoreState.Tombstone }),
  });
  for (const answer of [
    { ok: false, reason: "refused", code: 2, message: "invalid store ID 999, not found" },
    { ok: true, reply: { method: "GetStore", response } },
  ] as const) {
    const script = new ScriptedCluster();
    const { ports } = script;
    const transport: Ports["transport"] = {
      ...ports.transport,
      pd: (to, call, options) =>
        call.method === "GetStore"
          ? Promise.resolve(answer)
          : ports.transport.pd(to, call, options),
    };
    const { placement } = new Cluster({ ...ports, transport }, ["pd1:1"], "raw");
    assert.is(await placement.store(new Backoff(ports, 5000, undefined), 999), undefined);
    assert.equal(script.sleeps, []);
  }
});

test.run();
