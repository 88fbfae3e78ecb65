/** `--cf` of `ctl export` and `ctl import`, on a simulated cluster. */
import * as assert from "uvu/assert";
import { type DataSet, withClusterDataSet, withDataSet } from "../../../cli/ctl/export/data-set.ts";
import type { NumberedPair } from "../../../cli/ctl/export/reader.ts";
import { Key, keyFromBytes, keyToBytes } from "../../../engine/base/bytes.ts";
import { EVERYWHERE } from "../../../engine/base/range.ts";
import { DEFAULT_SIZES, type Run } from "../../../backup/core/ports.ts";
import { RawClient } from "../../../client/core/raw/raw-client.ts";
import { Ending } from "../../../client/core/calls/signals.ts";
import { crcDigest } from "../../../sim/workloads/backup/directory.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";
import { suite } from "../../harness.ts";
import { messageOf } from "../../rig/backup/fixtures.ts";

const test = suite("export and import: column families");

const pair = (key: string, value: string): NumberedPair => ({
  line: 1,
  key: Key(key),
  value: keyToBytes(Key(value)),
  expiresAtMs: 0,
});

async function exported(data: DataSet): Promise<string[]> {
  const found: string[] = [];
  for await (const page of data.scan(await data.now()))
    for (const { key, value } of page) found.push(`${key}=${keyFromBytes(value)}`);
  return found;
}

const runOn = (connect: Run["connect"]): Run => ({
  connect,
  digest: crcDigest,
  stop: new Ending(),
  timeoutMs: 10_000,
  concurrency: 1,
  gcTtlSeconds: 60,
  sizes: DEFAULT_SIZES,
  onPhase: () => undefined,
});

test("raw keys are compared, written, read and removed only in the named column family", () => {
  const cluster = new SimulatedCluster("column families", 1);
  return cluster.run(async (_, ports) => {
    const run = runOn(() => cluster.rawClusterOf(ports));
    const client = new RawClient(cluster.rawClusterOf(ports));
    await client.put("a", "default");
    await withClusterDataSet(run, { raw: true, cf: "write" }, EVERYWHERE, async (data) => {
      assert.is(await data.write([pair("a", "1"), pair("b", "2")], false), 2);
      assert.equal(await exported(data), ["a=1", "b=2"]);
      assert.is(keyFromBytes((await client.get("b", { columnFamily: "write" }))!), "2");
      await data.remove([pair("a", "1")]);
      assert.equal(await exported(data), ["b=2"]);
    });
    assert.equal(await withClusterDataSet(run, { raw: true }, EVERYWHERE, exported), ["a=default"]);
  });
});

test("a raw import keeps a value that is written after its check", () => {
  const cluster = new SimulatedCluster("raw import", 1);
  return cluster.run(async (_, ports) => {
    const rival = new RawClient(cluster.rawClusterOf(ports));
    const transport: typeof ports.transport = Object.create(ports.transport);
    transport.pd = (...call) => ports.transport.pd(...call);
    transport.tikv = async (address, call, options) => {
      const answer = await ports.transport.tikv(address, call, options);
      if (call.method === "RawBatchGet") await rival.put("b", "rival");
      return answer;
    };
    const run = runOn(() => cluster.rawClusterOf({ ...ports, transport }));
    await withClusterDataSet(run, { raw: true }, EVERYWHERE, async (data) => {
      const written = data.write([pair("a", "1"), pair("b", "2")], false);
      assert.match(await messageOf(written), 'key "b" exists with another value');
      assert.equal(await exported(data), ["a=1", "b=rival"]);
    });
  });
});

test("a raw import does not time out behind its own calls at a slow store", () => {
  const cluster = new SimulatedCluster("slow raw import", 1);
  return cluster.run(async (_, ports) => {
    const transport: typeof ports.transport = Object.create(ports.transport);
    transport.pd = (...call) => ports.transport.pd(...call);
    let turn = Promise.resolve();
    transport.tikv = async (address, call, options) => {
      if (call.method === "RawCompareAndSwap")
        await (turn = turn.then(() => ports.clock.sleep(40, undefined)));
      return await ports.transport.tikv(address, call, options);
    };
    const run = runOn(() => cluster.rawClusterOf({ ...ports, transport }));
    await withClusterDataSet(run, { raw: true }, EVERYWHERE, async (data) => {
      const pairs = Array.from({ length: 320 }, (__, i) => pair(`k${i}`, "v"));
      assert.equal(await data.write(pairs, false), pairs.length);
    });
  });
});

test("--cf without --raw is refused before a connection is made", async () => {
  const flags = { cf: "write" } as Parameters<typeof withDataSet>[0];
  assert.match(
    await withDataSet(flags, EVERYWHERE, exported).then(String, String),
    "--cf needs --raw",
  );
});

test.run();
