/** Plugins on a real store, with the example of docs/build/plugins.md. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { Backoff } from "../../../client/core/calls/backoff.ts";
import { Cluster, REPEATABLE } from "../../../client/core/routing/cluster.ts";
import { SplitRegionRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { connectRaw, type CoprocessorOptions, type RawClient } from "../../../client/index.ts";
import { chance, GrpcTransport, MonotonicClock } from "../../../client/node/transport.ts";
import { pluginSettings } from "../../../server/config/plugins.ts";
import type { TikvFile } from "../../../server/config/tikv.ts";
import { findPlugins } from "../../../server/plugins/directory.ts";
import { afterRun, suite } from "../../harness.ts";
import { startSmallCluster } from "../../rig/server/small-cluster.ts";

const test = suite("plugins/workers");

const manual = readFileSync(new URL("../../../../docs/build/plugins.md", import.meta.url), "utf8");
const MODULES = {
  "sum.mjs": /```js\n(.*?)```/s.exec(manual)![1]!,
  "edit.cjs": `module.exports = { async run({ storage }) {
    await storage.batchPut([["a", "1"], ["b", "2"], ["c", "3"], ["d", "4"]]);
    await storage.delete("a");
    await storage.deleteRange({ start: "b", end: "d" });
    await Promise.all([storage.batchPut([]), storage.batchDelete([])]);
    await storage.deleteRange({ start: "d", end: "d" });
    return (await storage.batchGet(["a", "b", "c", "d"])).map(({ value }) => value[0]).join();
  } };`,
  "outside.mjs": `export const run = ({ storage }) => storage.get("z");`,
  "loop.mjs": "export function run() { for (;;); }",
  "throw.mjs": `export function run() { throw new Error("no stock"); }`,
  "exit.mjs": "export const run = () => process.exit(3);",
  "number.mjs": "export const run = () => 1;",
  "large.mjs": "export const run = () => new Uint8Array(5 << 20);",
  "leak.mjs": "export function run() { for (const all = []; ; ) all.push(Array(1e4).fill(0)); }",
};

function configWith(modules: Readonly<Record<string, string>>): TikvFile {
  const directory = mkdtempSync(join(tmpdir(), "rutile-plugins-"));
  afterRun(() => rmSync(directory, { recursive: true }));
  for (const [name, code] of Object.entries(modules)) writeFileSync(join(directory, name), code);
  return { "coprocessor-v2.coprocessor-plugin-directory": directory };
}

async function withStore(
  file: TikvFile,
  body: (raw: RawClient, pd: string) => Promise<void>,
): Promise<void> {
  const cluster = await startSmallCluster({ tikv: { ...configWith(MODULES), ...file } });
  const { client, close } = connectRaw(cluster.pd);
  try {
    await body(client, cluster.pd);
  } finally {
    close();
    await cluster.stop();
  }
}

async function split(pd: string, key: Key): Promise<void> {
  const [transport, clock] = [new GrpcTransport(undefined), new MonotonicClock()];
  const cluster = new Cluster({ transport, clock, random: chance, log: undefined }, [pd], "raw");
  await cluster.send(new Backoff(cluster.ports, 60_000, undefined), key, REPEATABLE, (context) => ({
    method: "SplitRegion",
    request: SplitRegionRequest.make({ context, splitKeys: [key], isRawKv: true }),
  }));
  transport.close();
  clock.close();
}

/** The results, or the error. */
async function outcome(
  raw: RawClient,
  name: string,
  options: CoprocessorOptions = {},
): Promise<string> {
  const results: string[] = [];
  try {
    for await (const { data } of raw.coprocessor(name, options)) {
      results.push(Buffer.from(data).toString());
    }
  } catch (error) {
    return (error as Error).message;
  }
  return results.join(" ");
}

test("a plugin runs once per region, and its failures reach only its caller", () =>
  withStore({ "coprocessor-v2.memory-limit": 32 << 20 }, async (raw, pd) => {
    await raw.batchPut(Array.from({ length: 6000 }, (_, i) => [`o${1000 + i}`, '{"total":2}']));
    const sum = { prefix: "o", data: "total" };
    assert.is(await outcome(raw, "sum", sum), "12000");
    await split(pd, Key("o2"));
    assert.is(await outcome(raw, "sum", sum), "2000 10000");
    assert.is(await outcome(raw, "sum", { ...sum, start: "o1990", end: "o2005" }), "20 10");
    assert.is(await outcome(raw, "edit", { end: "e" }), "52");
    const failures = {
      missing: "plugin missing is not found",
      outside: 'key "z" is outside the region',
      throw: "plugin throw: no stock",
      exit: "exited with code 3",
      number: "must return a string or a Uint8Array",
      large: "the limit is 4194304",
      leak: "memory limit",
    };
    for (const [name, cause] of Object.entries(failures)) {
      assert.match(await outcome(raw, name, { end: "e" }), cause);
    }
    for (const version of ["1.0.0", ">=1.1, <2", "1.*"]) {
      assert.is(await outcome(raw, "sum", { ...sum, version }), "2000 10000");
    }
    assert.match(await outcome(raw, "sum", { version: "2" }), 'version 1.2.0 does not satisfy "2"');
    assert.match(await outcome(raw, "sum", { concurrency: 0 }), "concurrency must be");
  }));

test("an endless loop ends at the time limit, while the store serves and replaces the worker", () =>
  withStore({ "coprocessor-v2.time-limit": 1000, "coprocessor-v2.workers": 1 }, async (raw) => {
    await raw.put("a", "1");
    const looping = outcome(raw, "loop");
    assert.equal(await Promise.race([looping, raw.get("b")]), undefined);
    assert.match(await looping, "exceeded the time limit of 1000 ms");
    assert.match(await outcome(raw, "throw"), "no stock");
  }));

test("a module that does not load is reported with its path", async () => {
  const logger = { log: () => undefined, close: () => undefined };
  for (const [code, cause] of [
    ["export const = 1", /bad\.mjs: SyntaxError/],
    ['export const version = "1", run = () => ""', /bad\.mjs: version must have the form/],
  ] as const) {
    const found = await findPlugins(pluginSettings(configWith({ "bad.mjs": code })), logger);
    assert.match(found.ok ? "" : found.detail, cause);
  }
});

test.run();
