/** What TiDB and TiKV's tools ask of nodes besides data, and what a node says at its start. */
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { GetRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { TIKV_SERVICE } from "../../../engine/protocol/services.ts";
import { createGrpcClient } from "../../../runtime/grpc/client.ts";
import { json } from "../../../runtime/http/server.ts";
import { openLog } from "../../../runtime/log.ts";
import { withTikvLabels } from "../../../runtime/metrics/tikv-labels.ts";
import { withLogLevel } from "../../../server/pd-api/log-level.ts";
import { afterRun, suite } from "../../harness.ts";
import { startSmallCluster } from "../../rig/server/small-cluster.ts";

const test = suite("runtime/operator requests");

const directory = mkdtempSync(join(tmpdir(), "rutile-operator-"));
afterRun(() => rmSync(directory, { recursive: true }));

const urlOf = (module: string): string =>
  JSON.stringify(new URL(`../../../${module}.js`, import.meta.url).href);

function runNode(code: string, ...flags: string[]): { status: number | null; output: string } {
  const path = join(directory, "main.mjs");
  writeFileSync(path, code);
  const { status, stdout, stderr } = spawnSync(process.execPath, [...flags, path], {
    encoding: "utf8",
  });
  return { status, output: stdout + stderr };
}

test("nodes serve TiKV's labels and TiDB's view of settings", async () => {
  const cluster = await startSmallCluster();
  const { addr = "", "status-addr": statusAddr = "" } = cluster.store.endpoints;
  const client = createGrpcClient(addr);
  const get = async (path: string, headers = {}): Promise<string> =>
    (await fetch(`http://${statusAddr}${path}`, { headers })).text();
  try {
    await client.unary(TIKV_SERVICE.methods.KvGet, GetRequest.make());
    const counts = async (query: string): Promise<unknown> =>
      (await get(`/metrics${query}`)).match(/(?<=^tikv_grpc_msg_duration_seconds_count).*get.*/gim);
    assert.equal(await counts(""), ['{type="KvGet"} 1']);
    assert.equal(await counts("?labels=tikv"), ['{type="kv_get"} 1']);
    assert.match(await get("/metrics?labels=other"), "labels must be");

    const keysOf = async (headers = {}): Promise<string[]> =>
      Object.keys(JSON.parse(await get("/config", headers)) as object);
    const forTidb = await keysOf({ "PD-Allow-follower-handle": "true" });
    const omitted = (await keysOf()).filter((key) => !forTidb.includes(key));
    assert.equal(new Set(omitted), new Set(["address", "statusAddress", "seed"]));
    assert.match(await get("/config"), /"bytes":\s*\{\s*"target":\s*268435456,/);
    const ofFile = await get("/config?internal=false");
    assert.not.match(ofFile, /"[a-z]+[A-Z]\w*":/);
    const tables = Object.keys(JSON.parse(ofFile) as object);
    assert.ok(tables.includes("raftstore"));
    assert.equal((await keysOf()).slice(0, tables.length), tables);

    const body = '{"log.level":"info"}';
    const reply = await fetch(`http://${cluster.pd}/pd/api/v1/config`, { method: "POST", body });
    assert.is(reply.status, 200);
  } finally {
    client.close();
    await cluster.stop();
  }
});

test("TiKV's labels keep abbreviations whole, and change no other metric", () => {
  const line = (name: string): string => `tikv_grpc_msg_fail_total{type="${name}"} 0\n`;
  const lines = (names: string[]): string => `${names.map(line).join("")}other{type="KvGet"} 1`;
  assert.is(
    withTikvLabels(lines(["RawGetKeyTTL", "KVPessimisticRollback", "Coprocessor"])),
    lines(["raw_get_key_ttl", "kv_pessimistic_rollback", "coprocessor"]),
  );
});

test("log.level changes what is logged, unless the request is refused", async () => {
  const path = join(directory, "pd.log");
  const logger = openLog("info", path);
  const answer = withLogLevel((_, __, { body }) => json(body, 400), logger);
  const post = async (fields: object, line: string): Promise<number> => {
    const request = {
      method: "POST",
      target: "",
      headers: {},
      names: [],
      body: JSON.stringify(fields),
    };
    const { status } = await answer("", new URLSearchParams(), request);
    logger.log("debug", line);
    return status;
  };
  assert.is(await post({ "log.level": "debug", unknown: 1 }, "first"), 400);
  assert.match(
    await post({ "log.level": "loud" }, "second").then(String, String),
    "must be one of debug",
  );
  assert.is(await post({ "log.level": "DEBUG" }, "third"), 200);
  logger.close();
  assert.equal(readFileSync(path, "utf8").match(/first|second|third/g), ["third"]);
});

test("a plugin worker keeps its heap limit when the store's heap is raised", () => {
  const plugin = join(directory, "heap.mjs");
  const heapMib = "(await import('node:v8')).getHeapStatistics().heap_size_limit / 2 ** 20";
  writeFileSync(plugin, `export const run = () => ""; throw new Error("worker " + ${heapMib});`);
  const { output } = runNode(
    `const { PluginWorker } = await import(${urlOf("server/plugins/plugin-worker")});
    const files = new Map([["heap", ${JSON.stringify(plugin)}]]);
    const worker = new PluginWorker(files, { heapBytes: 64 << 20 });
    await worker.ready.catch((e) => console.log(e.message));
    console.log("store " + ${heapMib});`,
    "--max-old-space-size=8192",
  );
  const [, worker, store] = /worker (\d+).*store (\d+)/s.exec(output) ?? [];
  assert.ok(Number(worker) < 512 && Number(store) >= 8192, output);
});

test.run();
