/** Stores count ranges and delete them, and the results are those of scans and of deletes. */
import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import type { Ports } from "../../../client/core/ports.ts";
import type { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { countKeys } from "../../../client/core/txn/unconverted-reads.ts";
import { Mutation, Op, type PrewriteRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { codecs, subspace } from "../../../client/index.ts";
import { send, splitAt } from "../../../sim/workloads/calls.ts";
import { libraryOf } from "../../../sim/workloads/library.ts";
import { suite } from "../../harness.ts";
import { releases } from "../../rig/client/collection-support.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";
import { fails } from "../../rig/client/table.ts";

const test = suite("client: counts and deletions by the stores");
const cluster = new SimulatedCluster("range calls", 1);

const ids = (count: number): number[] => Array.from({ length: count }, (_, i) => i);

const fill = (client: TxnClient, prefix: string, count: number, size = 1): Promise<unknown> =>
  client.transaction((t) =>
    Promise.all(ids(count).map((i) => t.put(`${prefix}${1000 + i}`, new Uint8Array(size)))),
  );

/** A client, the pairs that it has received, and the prewrites that it has sent. */
function observed(ports: Ports, rewrite = (call: TikvCall): TikvCall => call) {
  const seen = { pairs: 0, prewrites: [] as PrewriteRequest[] };
  const tikv: Ports["transport"]["tikv"] = async (address, call, options) => {
    if (call.method === "KvPrewrite") seen.prewrites.push(call.request);
    const answer = await ports.transport.tikv(address, rewrite(call), options);
    if (answer.ok && answer.reply.method === "KvScan")
      seen.pairs += answer.reply.response.pairs.length;
    return answer;
  };
  return { seen, client: cluster.clientOf({ ...ports, transport: { ...ports.transport, tikv } }) };
}

const sizesOf = (prewrites: readonly PrewriteRequest[]): string[] =>
  prewrites.map(({ range, txnSize }) => `${range === undefined ? "keys" : "range"} ${txnSize}`);

/** A store below feature level 12 does not know the field. */
const asToOlderStore = (call: TikvCall): TikvCall =>
  call.method === "KvScan" ? { ...call, request: { ...call.request, countLimit: 0 } } : call;

test("a count fetches no keys, and sees expiry, limits and the transaction's own writes", () =>
  cluster.run(async (own, ports) => {
    const { parcels } = releases();
    const { byDepot } = parcels.indexes;
    await own.transaction(async (t) => {
      for (const i of ids(100))
        await parcels.put(t, [i], { code: `c${i}`, depot: "d" }, i < 10 ? { expireInMs: 50 } : {});
    });
    await ports.clock.sleep(200, undefined);
    for (const rewrite of [undefined, asToOlderStore]) {
      const { client, seen } = observed(ports, rewrite);
      assert.is(await byDepot.count(client), 90);
      seen.pairs = 0;
      // Another test of this process may have imported `rutile/sim`, which wraps a client's scans.
      const now = await client.snapshot();
      assert.equal([await parcels.count(now), await byDepot.count(now)], [90, 90]);
      assert.is(seen.pairs, rewrite === undefined ? 4 : 180);
      assert.is(await parcels.count(now, { pageSize: 2 }), 90);
      for (const reverse of [false, true])
        for (const limit of [0, 1, 7, 90, 91])
          assert.is(await parcels.count(now, { limit, reverse }), Math.min(limit, 90));
      const t = await client.begin();
      await parcels.delete(t, [50]);
      await parcels.delete(t, [5]);
      for (const i of [3, 60, 200]) await parcels.put(t, [i], { code: `n${i}` });
      assert.equal([await parcels.count(t), await byDepot.count(t)], [91, 88]);
      await t.rollback();
    }
  }));

test("the batches of a clear with indexes grow, and each takes one phase", () =>
  cluster.run(async (own, ports) => {
    const { parcels } = releases();
    await own.transaction((t) =>
      Promise.all(ids(800).map((i) => parcels.insert(t, [i], { code: `c${i}`, depot: "d" }))),
    );
    const { client, seen } = observed(ports);
    assert.is(await parcels.clear(client), 800);
    assert.equal(sizesOf(seen.prewrites), ["keys 768", "keys 1536", "keys 96"]);
    assert.ok(seen.prewrites.every(({ tryOnePc }) => tryOnePc));
    for (const index of Object.values(parcels.indexes)) assert.is(await index.count(client), 0);
  }));

test("a serializable transaction conflicts with a write to the range that it has counted", () =>
  cluster.run(async (client) => {
    const { plain } = releases();
    await client.transaction((t) =>
      Promise.all(ids(20).map((i) => plain.put(t, [2 * i], { code: "" }))),
    );
    const commitAfter = async (written: number, limit?: number): Promise<unknown> => {
      const t = await client.begin({ isolation: "serializable" });
      await t.put("total", String(await plain.count(t, { limit })));
      await plain.put(client, [written], { code: "" });
      return await t.commit();
    };
    await fails(commitAfter(31), "conflict");
    await fails(commitAfter(101), "conflict");
    await fails(commitAfter(7, 5), "conflict");
    await commitAfter(33, 5);
  }));

test("a chunk is bounded in keys and in bytes, and an older store gets ordinary batches", () =>
  cluster.run(async (own, ports) => {
    const cases = [
      { count: 2100, size: 1, chunks: ["range 2048", "range 52"] },
      { count: 40, size: 30_000, chunks: ["range 35", "range 5"] },
      { count: 300, size: 1, chunks: ["keys 256", "keys 44"], rewrite: asToOlderStore },
    ];
    for (const [i, { count, size, chunks, rewrite }] of cases.entries()) {
      const { client, seen } = observed(ports, rewrite);
      await fill(own, `bounded${i}/`, count, size);
      // Commits the secondary keys, whose locks would refuse a chunk.
      await ports.clock.sleep(500, undefined);
      assert.is(await client.deleteRange({ prefix: `bounded${i}/` }), count);
      assert.equal(sizesOf(seen.prewrites), chunks);
    }
    const { ranges } = cluster.world.stores[0]!.state!.emptyRanges;
    for (const key of ["bounded0\xff/1001", "bounded0\xff/3098"])
      assert.ok(ranges.some(({ start, end }) => start < key && key < end));
  }));

test("the lock of a key that does not exist delays no deletion", () =>
  cluster.run(async (client) => {
    await fill(client, "locked/", 10);
    const holder = await client.begin({ pessimistic: true });
    await holder.put("locked/1004a", "new");
    assert.is(await client.deleteRange({ prefix: "locked/", timeoutMs: 500 }), 10);
    await holder.commit();
    assert.is(await client.deleteRange({ prefix: "locked/" }), 1);
  }));

test("a count includes a commit of which only the lock is stored, also in an empty range", () =>
  cluster.run(async (client, ports) => {
    for (const isEmptied of [false, true]) {
      const prefix = `async-${isEmptied}/`;
      await fill(client, prefix, 10);
      if (isEmptied) await client.deleteRange({ prefix });
      const key = Key(`${prefix}1004a`);
      await send(libraryOf(cluster.world, ports).cluster, key, "KvPrewrite", {
        mutations: [Mutation.make({ key, value: Uint8Array.of(1) })],
        primaryLock: key,
        startVersion: await client.timestamp(),
        lockTtl: 1,
        useAsyncCommit: true,
      });
      await ports.clock.sleep(10, undefined);
      const range = { start: `${prefix}1000`, end: `${prefix}2` };
      assert.is(await countKeys(await client.snapshot(), range), isEmptied ? 1 : 11);
    }
  }));

test("a write after the count of a chunk refuses it, and ordinary batches follow", () =>
  cluster.run(async (own, ports) => {
    await fill(own, "changed/", 10);
    const tikv: Ports["transport"]["tikv"] = async (address, call, options) => {
      if (call.method === "KvPrewrite" && call.request.range) await own.put("changed/1004a", "new");
      return await ports.transport.tikv(address, call, options);
    };
    const { client, seen } = observed({ ...ports, transport: { ...ports.transport, tikv } });
    assert.is(await client.deleteRange({ prefix: "changed/" }), 11);
    assert.equal(sizesOf(seen.prewrites), ["range 10", "keys 11"]);
  }));

test("a chunk whose reply is lost is counted once, also after a split", () =>
  cluster.run(async (own, ports) => {
    for (const splits of [false, true]) {
      const prefix = `lost-${splits}/`;
      await fill(own, prefix, 10);
      let losses = 1;
      const tikv: Ports["transport"]["tikv"] = async (address, call, options) => {
        const answer = await ports.transport.tikv(address, call, options);
        if (call.method !== "KvPrewrite" || losses-- <= 0) return answer;
        if (splits) await splitAt(libraryOf(cluster.world, ports).cluster, Key(`${prefix}1005`));
        return { ok: false, reason: "lost", code: 14, message: "the reply is lost" };
      };
      const client = cluster.clientOf({ ...ports, transport: { ...ports.transport, tikv } });
      assert.is(await client.deleteRange({ prefix }), 10);
      assert.ok(losses <= 0);
    }
  }));

test("the stores delete the entries of a drop and the records of a collection without indexes", () =>
  cluster.run(async (own, ports) => {
    const { older, plain, prefix } = releases();
    const { client, seen } = observed(ports);
    await own.transaction((t) =>
      Promise.all(ids(40).map((i) => older.put(t, [i], { code: `c${i}` }))),
    );
    await fails(plain.clear(client), "refused");
    await older.indexes.byCode.drop(client);
    assert.ok(sizesOf(seen.prewrites).includes("range 40"));
    const other = subspace(prefix, { key: ["integer", "string"], value: codecs.text });
    await other.put(own, [30, "not a record"], "stays");
    seen.prewrites.length = 0;
    assert.is(await plain.clear(client, { end: [20] }), 20);
    assert.is(await plain.clear(client), 20);
    assert.equal(sizesOf(seen.prewrites), ["range 20", "keys 20"]);
    assert.is(await other.get(own, [30, "not a record"]), "stays");
  }));

test("a store refuses a prewrite with a range that is malformed or too large", () =>
  cluster.run(async (client, ports) => {
    await fill(client, "zz/", 4097);
    await ports.clock.sleep(500, undefined);
    const key = Key("zz/1000");
    const mutations = [Mutation.make({ op: Op.Del, key })];
    const range = { startKey: key, endKey: Key("zz/1010") };
    const wrong: readonly (readonly [Partial<PrewriteRequest>, RegExp])[] = [
      [{ tryOnePc: false }, /one phase/],
      [{ useAsyncCommit: true }, /one phase/],
      [{ maxCommitTs: 1n }, /one phase/],
      [{ mutations: [] }, /one mutation/],
      [{ mutations: [Mutation.make({ key })] }, /one mutation/],
      [{ range: { ...range, startKey: Key("zz/") } }, /one mutation/],
      [{ range: { ...range, endKey: Key("") } }, /end above its start/],
      [{ range: { ...range, endKey: Key("zz0") } }, /at most 4096 keys/],
    ];
    const library = libraryOf(cluster.world, ports);
    for (const [fields, text] of wrong) {
      const startVersion = await client.timestamp();
      const request = { mutations, range, primaryLock: key, startVersion, tryOnePc: true };
      const { errors } = await send(library.cluster, key, "KvPrewrite", { ...request, ...fields });
      assert.match(errors[0]!.abort, text);
    }
    assert.is(await countKeys(client, { prefix: "zz/" }), 4097);
  }));

test.run();
