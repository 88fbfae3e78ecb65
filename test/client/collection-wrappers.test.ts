/** Collections that get a program's wrapper of a transaction. */
import * as assert from "uvu/assert";
import type { Transaction } from "../../runtime/client/index.ts";
import { observer } from "../../runtime/client/tracing.ts";
import { suite } from "../harness.ts";
import { idsOf, MODES, releases, wrapped } from "./collection-support.ts";
import { SimulatedCluster } from "./simulated.ts";

const test = suite("client: wrappers of a collection's transaction");
const cluster = new SimulatedCluster("collection-wrappers", 1);

type Methods = Record<string | symbol, (...given: any[]) => unknown>;

const replacing = (t: Transaction, methods: Methods): Transaction =>
  new Proxy(wrapped(t), { get: (rest, name) => methods[name] ?? Reflect.get(rest, name) });

const flip = (bytes: any): any => bytes && Uint8Array.from(bytes, (byte: number) => byte ^ 0x55);
const flipPair = (pair: any): any => pair && { ...pair, value: flip(pair.value) };

const encrypting = (t: Transaction): Transaction =>
  replacing(t, {
    put: (key, value, options) => t.put(key, flip(value), options),
    getForUpdate: async (key, options) => flip(await t.getForUpdate(key, options)),
    getWithCommitTs: async (key, options) => flipPair(await t.getWithCommitTs(key, options)),
    batchGet: async (keys, options) => (await t.batchGet(keys, options)).map(flipPair),
    async *scan(options) {
      for await (const pair of t.scan(options)) yield flipPair(pair);
    },
  });

test("a wrapper sees the writes of records and entries, and the reads of an index", () =>
  cluster.run(async (client) => {
    const { parcels } = releases();
    const calls: string[] = [];
    await client.transaction(async (own) => {
      const t = wrapped(own, calls);
      await parcels.put(t, [1], { code: "a", depot: "x" });
      assert.equal(await idsOf(parcels.indexes.byDepot.scan(t)), [1]);
    });
    assert.match(calls.join(), /put,put,put,scan,batchGet$/);
  }));

test("all reads go through a wrapper that converts values, also in a loop that writes", () =>
  cluster.run(async (client) => {
    for (const mode of MODES) {
      const { parcels } = releases();
      const { byCode, byDepot } = parcels.indexes;
      const run = <T>(body: (t: Transaction) => Promise<T>) =>
        client.transaction((t) => body(encrypting(t)), mode);
      for (const id of [1, 2, 3])
        await run((t) => parcels.put(t, [id], { code: `c${id}`, depot: "x" }));
      await run(async (t) => {
        for await (const { key, value } of byDepot.scan(t, { pageSize: 1 }))
          await parcels.put(t, key, { ...value, depot: "y" });
      });
      assert.equal(await run((t) => idsOf(byDepot.scan(t, { prefix: ["y"] }))), [1, 2, 3]);
      assert.equal((await run((t) => byCode.get(t, ["c2"])))?.value, { code: "c2", depot: "y" });
    }
  }));

test("writes call only those methods of a wrapper that they called in release 0.12.0", () =>
  cluster.run(async (client) => {
    const { parcels } = releases();
    for (const id of [1, 2]) await parcels.put(client, [id], { code: `c${id}` });
    const calls: string[] = [];
    await client.transaction((t) => {
      const wrapper = wrapped(t, calls);
      return Promise.all([1, 2].map((id) => parcels.put(wrapper, [id], { code: `d${id}` })));
    });
    assert.equal([...new Set(calls)].toSorted(), ["delete", "getWithCommitTs", "put"]);
  }));

test("each method of a wrapper may read the collection while it serves a write", () =>
  cluster.run(async (_, ports) => {
    const client = cluster.clientOf({ ...ports, observer });
    for (const name of ["put", "lockKeys", "getForUpdate", "getWithCommitTs", "scan"]) {
      const { parcels } = releases();
      const t = await client.begin({ pessimistic: ["lockKeys", "getForUpdate"].includes(name) });
      let reads = 0;
      const read = async () => (reads += (await parcels.has(t, [0])) ? 0 : 1);
      const wrapper = replacing(t, {
        [name]: async (...given) => (await read(), Reflect.get(t, name).apply(t, given)),
        async *scan(options) {
          if (name === "scan") await read();
          yield* t.scan(options);
        },
      });
      await parcels.put(wrapper, [1], { code: "a" });
      assert.is(await parcels.clear(wrapper), 1);
      await t.commit();
      assert.ok(reads > 0, name);
    }
  }));

test("`has` and `getForUpdate` do not decide which wrapper sees the writes", () =>
  cluster.run(async (client) => {
    const { parcels } = releases();
    const calls: string[] = [];
    const t = await client.begin({ pessimistic: true });
    await parcels.has(t, [1]);
    await parcels.getForUpdate(t, [1]);
    await parcels.put(wrapped(t, calls), [1], { code: "a" });
    await t.commit();
    assert.match(calls.join(), /put,put$/);
  }));

test("a wrapper that repeats puts with their options repeats the expiry of entries", () =>
  cluster.run(async (client) => {
    const { parcels } = releases();
    const puts: Parameters<Transaction["put"]>[] = [];
    const [first, second] = [await client.begin(), await client.begin()];
    const recording = replacing(first, { put: (...given: any) => void puts.push(given) });
    await parcels.put(recording, [1], { code: "a" }, { expireInMs: 60_000 });
    for (const given of puts) await second.put(...given);
    const times = (await second.batchGet(puts.map(([key]) => key))).map((one) => one.expiresAtMs);
    assert.ok(times[0]! > 0);
    assert.equal(times, [times[0], times[0]]);
    await Promise.all([first.rollback(), second.rollback()]);
  }));

test.run();
