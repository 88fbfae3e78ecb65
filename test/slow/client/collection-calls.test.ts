/** The order and the cost of concurrent calls to a collection, and deletions of all its keys. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { type ClientError, codecs, collection, type Transaction } from "../../../client/index.ts";
import { suite } from "../../harness.ts";
import {
  EXACT,
  failure,
  idsOf,
  MODES,
  observed,
  releases,
} from "../../rig/client/collection-support.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";

const test = suite("client: calls of a collection");
const cluster = new SimulatedCluster("collection-calls", 1);

const WRITES = ["put", "put", "put", "delete", "clear"] as const;
const READS = ["get", "has", "batchGet", "scan", "count", "byCode", "byDepot", "entries"] as const;

test("concurrent calls in a transaction give the results of the same calls in turn", async () => {
  const call = fc.record({
    name: fc.constantFrom(...WRITES, ...READS),
    id: fc.nat(3),
    code: fc.constantFrom("a", "b", "c", "d"),
    depot: fc.constantFrom("x", "y"),
  });
  const property = fc.property(
    fc.array(call, { minLength: 8, maxLength: 20 }),
    fc.constantFrom(...MODES),
    (calls, mode) =>
      cluster.run(async (client) => {
        const outcomes = [];
        for (const isConcurrent of [false, true]) {
          const { parcels } = releases();
          const { byCode, byDepot } = parcels.indexes;
          await parcels.put(client, [0], { code: "a", depot: "x" });
          const run = (t: Transaction, { name, id, code, depot }: (typeof calls)[0]) => {
            const byName = {
              put: () => parcels.put(t, [id], { code, depot }),
              delete: () => parcels.delete(t, [id]),
              clear: () => parcels.clear(t, { start: [id] }),
              get: () => parcels.get(t, [id]),
              has: () => parcels.has(t, [id]),
              batchGet: () => parcels.batchGet(t, [[0], [id]]),
              scan: () => idsOf(parcels.scan(t)),
              count: () => parcels.count(t),
              byCode: () => byCode.get(t, [code]),
              byDepot: () => idsOf(byDepot.scan(t, { prefix: [depot], pageSize: 1 })),
              entries: () => byDepot.count(t, { prefix: [depot] }),
            };
            return byName[name]().catch((error) => error.reason);
          };
          const results = await client.transaction(async (t) => {
            if (isConcurrent) return await Promise.all(calls.map((one) => run(t, one)));
            const inTurn = [];
            for (const one of calls) inTurn.push(await run(t, one));
            return inTurn;
          }, mode);
          outcomes.push([results, (await parcels.page(client)).entries]);
          for (const index of [byCode, byDepot]) assert.equal(await index.check(client), EXACT);
        }
        assert.equal(outcomes[1], outcomes[0]);
      }),
  );
  await fc.assert(property, { numRuns: 20 });
});

test("getForUpdate sees a put that was called before it", () =>
  cluster.run(async (client) => {
    const { parcels } = releases();
    const [, found] = await client.transaction(
      (t) => Promise.all([parcels.put(t, [1], { code: "a" }), parcels.getForUpdate(t, [1])]),
      { pessimistic: true },
    );
    assert.equal(found, { code: "a" });
  }));

test("a scan of an index ignores its loop's writes, also those of other code than the collection", () =>
  cluster.run(async (client) => {
    for (const mode of MODES) {
      const { parcels, bypass } = releases();
      for (const id of [1, 2, 3]) await parcels.put(client, [id], { code: `c${id}`, depot: "x" });
      const t = await client.begin(mode);
      const ids = [];
      for await (const { key } of parcels.indexes.byDepot.scan(t, { pageSize: 1 })) {
        ids.push(key[0]);
        await bypass.delete(t, [3]);
      }
      await t.rollback();
      assert.equal(ids, [1, 2, 3]);
    }
  }));

test("of concurrent pessimistic writes, only the one whose record or entry is locked times out", () =>
  cluster.run(async (client) => {
    const locks = [
      { id: 2, code: "other", outcomes: ["ok", "timeout", "ok"] },
      { id: 9, code: "c2", outcomes: ["ok", "timeout", "ok"] },
      { id: 1, code: "other", outcomes: ["timeout", "ok", "ok"] },
      { id: 9, code: "c1", outcomes: ["timeout", "ok", "ok"] },
    ];
    for (const { id, code, outcomes } of locks) {
      const { parcels } = releases();
      const holder = await client.begin({ pessimistic: true });
      await parcels.put(holder, [id], { code });
      const t = await client.begin({ pessimistic: true });
      const puts = [1, 2, 3].map((n) =>
        parcels.put(t, [n], { code: `c${n}` }, { timeoutMs: 1000 }).then(
          () => "ok",
          (error: ClientError) => error.reason,
        ),
      );
      assert.equal(await Promise.all(puts), outcomes);
      await Promise.all([holder.rollback(), t.rollback()]);
    }
  }));

test("a pessimistic write does not wait for the lock of a later one", () =>
  cluster.run(async (client) => {
    for (const held of [
      { id: 2, code: "other" },
      { id: 9, code: "b" },
    ]) {
      const { parcels } = releases();
      const holder = await client.begin({ pessimistic: true });
      await parcels.put(holder, [held.id], { code: held.code });
      const t = await client.begin({ pessimistic: true });
      const [free, blocked] = [
        parcels.put(t, [1], { code: "a" }),
        parcels.put(t, [2], { code: "b" }),
      ];
      await free;
      await holder.rollback();
      await blocked;
      await t.commit();
      assert.equal(await idsOf(parcels.indexes.byCode.scan(client)), [1, 2]);
    }
  }));

test("a pessimistic write that waits for a unique entry holds no later record", () =>
  cluster.run(async (client, ports) => {
    // The other transaction holds the entry that the first write claims, or the one that it frees.
    for (const code of ["new", "old"]) {
      const { parcels } = releases();
      await parcels.put(client, [1], { code: "old" });
      const first = await client.begin({ pessimistic: true });
      const second = await client.begin({ pessimistic: true });
      await parcels.put(first, [0], { code }).catch((error) => assert.is(error.reason, "exists"));
      const waiting = Promise.all([
        parcels.put(second, [1], { code: "new" }),
        parcels.put(second, [2], { code: "b" }),
      ]);
      await ports.clock.sleep(500, undefined);
      await parcels.put(first, [2], { code: "c" });
      await first.rollback();
      await waiting;
      await second.commit();
      assert.equal(await parcels.indexes.byCode.check(client), EXACT);
    }
  }));

test("an insert after a deletion, and a `getForUpdate`, keep the order of locks", () =>
  cluster.run(async (client, ports) => {
    for (const calls of ["insert", "getForUpdate"]) {
      const { parcels } = releases();
      for (const id of [0, 1]) await parcels.put(client, [id], { code: `c${id}` });
      const first = await client.begin({ pessimistic: true });
      const t = await client.begin({ pessimistic: true });
      await parcels.delete(first, [calls === "insert" ? 0 : 1]);
      const waiting = Promise.all(
        calls === "insert"
          ? [
              parcels.delete(t, [1]),
              parcels.insert(t, [1], { code: "c0" }),
              parcels.put(t, [2], { code: "b" }),
            ]
          : [
              parcels.put(t, [1], { code: "a" }),
              parcels.getForUpdate(t, [1]),
              parcels.getForUpdate(t, [2]),
            ],
      );
      await ports.clock.sleep(500, undefined);
      await parcels.put(first, [2], { code: "c" });
      await first.commit();
      await waiting;
      await t.commit();
      assert.equal(await parcels.indexes.byCode.check(client), EXACT);
    }
  }));

test("concurrent pessimistic writes lock their records in the order of the calls", () =>
  cluster.run(async (client, ports) => {
    for (const between of ["another collection", "another timeout"]) {
      const { parcels } = releases();
      const middle = between === "another collection" ? releases().parcels : parcels;
      const first = await client.begin({ pessimistic: true });
      const second = await client.begin({ pessimistic: true });
      await middle.put(first, [2], { code: "b" });
      const waiting = Promise.all([
        parcels.put(second, [1], { code: "a" }),
        middle.put(second, [2], { code: "b" }, middle === parcels ? { timeoutMs: 9000 } : {}),
        parcels.put(second, [3], { code: "c" }),
      ]);
      await ports.clock.sleep(500, undefined);
      await parcels.put(first, [3], { code: "c" });
      await first.commit();
      await waiting;
      await second.commit();
    }
  }));

test("a read that waits for an earlier write ends at its own timeout or signal", () =>
  cluster.run(async (client, ports) => {
    const { parcels } = releases();
    const holder = await client.begin({ pessimistic: true });
    await parcels.put(holder, [1], { code: "held" });
    const t = await client.begin({ pessimistic: true });
    const put = parcels.put(t, [1], { code: "a" });
    const reads = (options: object) => [
      parcels.get(t, [1], options),
      parcels.count(t, options),
      idsOf(parcels.scan(t, options)),
      parcels.indexes.byCode.get(t, ["a"], options),
    ];
    const patient = reads({ timeoutMs: 60_000 });
    await Promise.all(
      [
        parcels.get(t, [1], { timeoutMs: 50 }),
        parcels.batchGet(t, [[0], [1]], { timeoutMs: 50 }),
      ].map((read) => failure(read, "timeout", /an earlier write/)),
    );
    assert.not.ok(await parcels.has(t, [2]), "a read of another key does not wait");
    const ofRange = parcels.count(t, { timeoutMs: 200 });
    await ports.clock.sleep(500, undefined);
    const controller = new AbortController();
    const cancelled = reads({ signal: controller.signal });
    controller.abort();
    await Promise.all(cancelled.map((read) => failure(read, "cancelled", /cancelled/)));
    await failure(parcels.get(t, [1], { signal: 1 } as never), "misuse", /signal/);
    await holder.rollback();
    await put;
    assert.is(await ofRange, 1);
    assert.equal((await Promise.all(patient)).slice(1, 3), [1, [1]]);
    await t.commit();
  }));

test("concurrent writes of a transaction and `clear` share their round trips", async () => {
  const ids = Array.from({ length: 120 }, (_, id) => id);
  for (const pessimistic of [false, true])
    await cluster.run(async (_, given) => {
      const { ports, seen } = observed(given);
      const client = cluster.clientOf(ports);
      const [{ parcels }, { plain }] = [releases(), releases()];
      for (const one of [parcels, parcels, plain]) await one.put(client, [-1], { code: "first" });
      const each = (write: (t: Transaction, id: number) => Promise<unknown>) => () =>
        client.transaction((t) => Promise.all(ids.map((id) => write(t, id))), { pessimistic });
      const steps = {
        new: each((t, id) => parcels.put(t, [id], { code: `a${id}`, depot: "x" })),
        // A pessimistic transaction shares only among consecutive writes to one collection.
        replaced: each((t, id) =>
          Promise.all([
            parcels.put(t, [id], { code: `b${id}`, depot: "y" }),
            pessimistic || plain.put(t, [id], { code: "" }),
            pessimistic || parcels.get(t, [id]),
          ]),
        ),
        clear: () => parcels.clear(client, { pessimistic }),
      };
      for (const [name, step] of Object.entries(steps)) {
        seen.roundTrips = 0;
        await step();
        assert.ok(seen.roundTrips <= (pessimistic ? 30 : 10), `${name}: ${seen.roundTrips}`);
        for (const index of Object.values(parcels.indexes))
          assert.equal(await index.check(client), EXACT);
      }
    });
});

test("a scan of an index and waiting writes fetch a few MiB of records at a time", () =>
  cluster.run(async (writer, given) => {
    const files = collection("files", {
      key: ["integer"],
      value: codecs.bytes,
      indexes: { bySize: { key: ["integer"], of: (bytes) => [bytes.length] } },
    });
    const ids = Array.from({ length: 9 }, (_, id) => id);
    for (const id of ids) await files.put(writer, [id], new Uint8Array(1 << 20));
    const { ports, seen } = observed(given);
    const client = cluster.clientOf(ports);
    const fetched = () =>
      seen.calls
        .splice(0)
        .flatMap((one) => (one.method === "KvBatchGet" ? [one.request.keys.length] : []));
    await files.indexes.bySize.count(client);
    assert.equal(fetched().length, 1, "the sample reads one batch of records");
    for await (const _ of files.indexes.bySize.scan(client)) break;
    assert.equal(fetched(), [4]);
    assert.equal(await idsOf(files.indexes.bySize.scan(client)), ids);
    assert.equal(fetched(), [4, 4], "a get reads the ninth");
    await client.transaction((t) => Promise.all(ids.map((id) => files.delete(t, [id]))));
    assert.ok(Math.max(...fetched()) <= 4);
  }));

test("right after another connection has deleted all keys, any releases find a new collection", async () => {
  const release = fc.constantFrom("plain", "older", "parcels");
  const step = fc.record({
    release,
    connection: fc.nat(1),
    name: fc.constantFrom("put", "put", "insert", "get", "count"),
    id: fc.nat(2),
    code: fc.constantFrom("a", "b"),
  });
  const property = fc.property(
    release,
    fc.array(step, { minLength: 3, maxLength: 6 }),
    fc.constantFrom(...MODES),
    (first, steps, mode) =>
      cluster.run(async (client, ports) => {
        const outcomes = [];
        for (const isWiped of [false, true]) {
          const all = releases();
          const connections = [cluster.clientOf(ports), cluster.clientOf(ports)];
          if (isWiped) {
            for (const own of connections) await all[first].put(own, [0], { code: "a" });
            await all.bypass.clear(client);
          }
          const results = [];
          for (const { release: name, connection, id, code, name: call } of steps) {
            const own = connections[connection]!;
            const { byCode, byDepot } = all.parcels.indexes;
            const result =
              call === "get"
                ? byCode.get(own, [code])
                : call === "count"
                  ? byDepot.count(own)
                  : all[name][call](own, [id], { code, depot: "x" }, mode);
            results.push(await result.catch((error) => error.reason));
          }
          outcomes.push(results);
        }
        assert.equal(outcomes[1], outcomes[0]);
      }),
  );
  await fc.assert(property, { numRuns: 30 });
});

test("a transaction that spans a deletion of all keys leaves only its own indexes ready", () =>
  cluster.run(async (client, ports) => {
    const { older, parcels, bypass } = releases();
    await older.put(client, [0], { code: "first" });
    const t = await client.begin();
    await older.put(t, [1], { code: "a", depot: "x" });
    await bypass.clear(cluster.clientOf(ports));
    await t.commit();
    const other = cluster.clientOf(ports);
    assert.equal((await parcels.indexes.byCode.get(other, ["a"]))?.key, [1]);
    await failure(parcels.put(other, [2], { code: "a" }), "exists", /the same value/);
    await failure(parcels.indexes.byDepot.page(other), "refused", /not ready/);
  }));

test.run();
