/** The reads and writes of collections, on a simulated cluster. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { z } from "zod";
import { keyFromBytes } from "../../../engine/base/bytes.ts";
import { keyText } from "../../../client/core/bytes.ts";
import { codecs, collection, type Transaction } from "../../../client/index.ts";
import { suite } from "../../harness.ts";
import { EXACT, failure, idsOf, MODES, releases } from "../../rig/client/collection-support.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";

const test = suite("client: collections");
const cluster = new SimulatedCluster("collections", 1);

test("entries follow their records at each isolation level, also within the transaction", () =>
  cluster.run(async (client) => {
    for (const mode of MODES) {
      const { parcels } = releases();
      const { byCode, byDepot } = parcels.indexes;
      assert.equal(await byDepot.page(client), { entries: [], next: undefined });
      await client.transaction(async (t) => {
        for (const id of [1, 2, 3]) await parcels.insert(t, [id], { code: `c${id}`, depot: "a" });
        assert.equal(await idsOf(byDepot.scan(t)), [1, 2, 3]);
      }, mode);
      await client.transaction(async (t) => {
        await parcels.put(t, [1], { code: "free", depot: "b" });
        await parcels.put(t, [2], { code: "c1" });
        await parcels.delete(t, [3]);
        assert.equal(await byCode.get(t, ["c1"]), { key: [2], value: { code: "c1" } });
      }, mode);
      assert.equal(await idsOf(byCode.scan(client)), [2, 1]);
      assert.equal(await idsOf(byDepot.scan(client)), [1]);
      assert.equal(await idsOf(parcels.scan(client, { reverse: true })), [2, 1]);
      for (const index of [byCode, byDepot]) assert.equal(await index.check(client), EXACT);
    }
  }));

test("a snapshot that ignores locks lists a record whose entries are not yet committed", () =>
  cluster.run(async (client, ports) => {
    const { parcels } = releases();
    const { byDepot } = parcels.indexes;
    await parcels.put(client, [1], { code: "a", depot: "old" });
    let commits = 0;
    const tikv: typeof ports.transport.tikv = async (address, call, options) => {
      if (call.method === "KvCommit" && ++commits > 1) await ports.clock.sleep(2000, undefined);
      return await ports.transport.tikv(address, call, options);
    };
    const writer = cluster.clientOf({ ...ports, transport: { ...ports.transport, tikv } });
    const committed = { isolation: "read_committed" } as const;
    const reads = [
      async () => assert.equal(await idsOf(byDepot.scan(client, committed)), [1]),
      async () =>
        assert.equal(await byDepot.check(await client.snapshot(undefined, committed)), EXACT),
    ];
    for (const [i, read] of reads.entries()) {
      commits = 0;
      const twoPhases = { onePC: false, asyncCommit: false };
      await parcels.put(writer, [1], { code: "a", depot: `new${i}` }, twoPhases);
      await read();
    }
  }));

test("a taken value fails with exists, and a caught failure leaves nothing", () =>
  cluster.run(async (client) => {
    for (const mode of MODES) {
      const { parcels } = releases();
      const { byCode, byDepot } = parcels.indexes;
      await client.transaction(async (t) => {
        await parcels.put(t, [1], { code: "one", depot: "a" });
        await parcels.put(t, [2], { code: "two", depot: "a" });
      });
      await client.transaction(async (t) => {
        const error = await failure(
          parcels.put(t, [2], { code: "one", depot: "b" }),
          "exists",
          /unique index byCode/,
        );
        assert.match(
          keyText(keyFromBytes(error.key!)),
          /^\["parcels\d+"\] index \["byCode","one"\]$/,
        );
        assert.equal([byCode.unpack(error.key), parcels.unpack(error.key)], [["one"], undefined]);
        await failure(
          parcels.put(t, [2], { code: "x", depot: 7 as never }),
          "misuse",
          /`of` of index byDepot/,
        );
        await failure(
          parcels.put(t, [2], { code: "x" }, { expireInMs: -1 }),
          "misuse",
          /expireInMs/,
        );
        await parcels.put(t, [3], { code: "three" });
        await failure(parcels.insert(t, [3], { code: "again" }), "exists", /already exists/);
      }, mode);
      await failure(parcels.insert(client, [1], { code: "new" }, mode), "exists", /already exists/);
      assert.equal(await idsOf(byCode.scan(client)), [1, 3, 2]);
      for (const index of [byCode, byDepot]) assert.equal(await index.check(client), EXACT);
    }
  }));

test("concurrent calls keep their order in a transaction, and a unique value gets one owner", () =>
  cluster.run(async (client) => {
    for (const mode of MODES) {
      const { parcels } = releases();
      await client.transaction(
        (t) => Promise.all(["a", "b", "c"].map((code) => parcels.put(t, [1], { code }))),
        mode,
      );
      assert.equal(await parcels.get(client, [1]), { code: "c" });
      const claims = [2, 3, 4].map((id) =>
        parcels.put(client, [id], { code: "same" }, mode).then(
          () => "ok",
          (error) => error.reason,
        ),
      );
      assert.equal((await Promise.all(claims)).map(String).toSorted(), ["exists", "exists", "ok"]);
      assert.equal(await parcels.indexes.byCode.check(client), EXACT);
    }
  }));

test("a commit is refused while a write is running", () =>
  cluster.run(async (client) => {
    const { parcels } = releases();
    const t = await client.begin();
    const put = parcels.put(t, [1], { code: "a" });
    await failure(t.commit(), "misuse", /still running/);
    await put;
    await t.commit();
    assert.equal(await idsOf(parcels.indexes.byCode.scan(client)), [1]);
  }));

test("a pessimistic transaction sees the entries of a record that has changed since its start", () =>
  cluster.run(async (client) => {
    const { parcels } = releases();
    await parcels.put(client, [1], { code: "a", depot: "old" });
    const t = await client.begin({ pessimistic: true, isolation: "snapshot" });
    await parcels.put(client, [1], { code: "a", depot: "new" });
    await parcels.put(t, [1], { code: "b", depot: "new" });
    assert.equal(await idsOf(parcels.indexes.byDepot.scan(t, { prefix: ["new"] })), [1]);
    await t.commit();
    assert.equal(await parcels.indexes.byDepot.check(client), EXACT);
  }));

test("a loop that moves records ahead meets each once", () =>
  cluster.run(async (client) => {
    const { parcels } = releases();
    for (const id of [1, 2, 3]) await parcels.put(client, [id], { code: `c${id}`, depot: "a" });
    await client.transaction(async (t) => {
      const met = [];
      for await (const { key, value } of parcels.indexes.byDepot.scan(t, { pageSize: 1 })) {
        met.push([key[0], value.depot]);
        for (const id of [key[0], 3]) await parcels.put(t, [id], { code: `c${id}`, depot: "z" });
      }
      assert.equal(met, [
        [1, "a"],
        [2, "a"],
        [3, "a"],
      ]);
    });
  }));

test("entries expire with their record, and each put renews them", () =>
  cluster.run(async (client, { clock }) => {
    const { parcels } = releases();
    const { byCode, byDepot } = parcels.indexes;
    for (const id of [1, 2, 3])
      await parcels.put(client, [id], { code: `c${id}`, depot: "a" }, { expireInMs: 500 });
    await parcels.put(client, [2], { code: "c2", depot: "a" });
    await parcels.put(client, [3], { code: "c3", depot: "a" }, { expireInMs: 5000 });
    assert.type((await byCode.get(client, ["c1"]))?.expiresAtMs, "number");
    assert.equal(await byDepot.check(client), EXACT);
    await clock.sleep(700, undefined);
    assert.equal(await idsOf(byDepot.scan(client)), [2, 3]);
    await parcels.put(client, [4], { code: "c1" });
    for (const index of [byCode, byDepot]) assert.equal(await index.check(client), EXACT);
  }));

test("a write reads no record twice, and the definition only if no old record shows that it exists", () =>
  cluster.run(async (_, ports) => {
    const methods: string[] = [];
    const tikv: typeof ports.transport.tikv = (address, call, options) => {
      methods.push(call.method);
      return ports.transport.tikv(address, call, options);
    };
    const client = cluster.clientOf({ ...ports, transport: { ...ports.transport, tikv } });
    const items = collection("items", {
      key: ["integer"],
      value: codecs.json<number>(),
      indexes: { byValue: { key: ["integer"], of: (value) => [value] } },
    });
    for (const value of [0, 1]) await items.put(client, [1], value); // The second takes the sample.
    const requestsOf = async (
      body: (t: Transaction) => Promise<unknown>,
      scans = false,
    ): Promise<string> => {
      methods.length = 0;
      // The default isolation would read a scanned range again.
      await client.transaction(body, scans ? { isolation: "snapshot" } : {});
      return methods.join(" ");
    };
    assert.is(await requestsOf((t) => items.insert(t, [2], 2)), "KvGet KvPrewrite");
    const reads: [string, (t: Transaction) => Promise<unknown>][] = [
      ["KvGet", () => Promise.resolve()],
      ["KvGet", (t) => items.get(t, [1])],
      ["KvBatchGet", (t) => items.batchGet(t, [[1]])],
      // A scan does not tell when a record was committed.
      ["KvScan KvGet", (t) => items.page(t)],
      ["KvScan KvBatchGet", (t) => items.indexes.byValue.page(t)],
    ];
    for (const [i, [expected, read]] of reads.entries()) {
      // The lease becomes later than the record.
      await items.indexes.byValue.count(client);
      assert.is(
        await requestsOf(
          (t) => read(t).then(() => items.put(t, [1], i)),
          expected.includes("KvScan"),
        ),
        `${expected} KvPrewrite`,
      );
    }
    const inserts = Array.from(
      { length: 20 },
      (_insert, i) => () => items.insert(client, [10 + i], i),
    );
    methods.length = 0;
    await Promise.all(inserts.map((insert) => insert()));
    assert.ok(methods.filter((method) => method === "KvGet").length <= 2, methods.join());
    assert.equal(await items.indexes.byValue.check(client), EXACT);
  }));

test("clear deletes the entries, and a watch sees only records", () =>
  cluster.run(async (client) => {
    const { parcels, space: reader } = releases();
    const from = await client.timestamp();
    await client.transaction(async (t) => {
      for (let id = 0; id < 300; id++)
        await parcels.insert(t, [id], { code: `c${id}`, depot: "a" });
    });
    for (const space of [parcels, reader]) {
      const events = space.watch(client, { from });
      assert.is((await events.next()).value?.changes.length, 300);
      await events.return();
    }
    await failure(parcels.clear(client, { limit: 1 } as never), "misuse", /deleted nothing/);
    assert.is(await client.transaction((t) => parcels.clear(t, { end: [10] })), 10);
    assert.is(await parcels.clear(client, { end: [299] }), 289);
    assert.equal(await idsOf(reader.scan(client)), [299]);
    assert.equal(await parcels.indexes.byDepot.check(client), EXACT);
  }));

test("after a deletion of all keys, the collection is new again", () =>
  cluster.run(async (client, ports) => {
    const { parcels, bypass } = releases();
    await parcels.put(client, [1], { code: "a" });
    await bypass.clear(client);
    await parcels.put(client, [2], { code: "a" });
    const other = cluster.clientOf(ports);
    assert.equal(await idsOf(parcels.indexes.byCode.scan(other)), [2]);
  }));

test("pages list each row once, in both directions, and the last has no cursor", async () => {
  const { parcels, bypass, space } = releases();
  const depotOf = (id: number): string => "abc"[id % 3]!;
  const ids = Array.from({ length: 12 }, (_, id) => id);
  await cluster.run(async (client) => {
    for (const id of ids) await parcels.put(client, [id], { code: `c${id}`, depot: depotOf(id) });
    // Their entries are stale.
    for (const id of [4, 10]) await bypass.delete(client, [id]);
  });
  const live = ids.filter((id) => id !== 4 && id !== 10);
  const lists: [list: object, bounds: object, ids: number[]][] = [
    [parcels, {}, live],
    [space, { start: [2], end: [8] }, [2, 3, 5, 6, 7]],
    [parcels.indexes.byDepot, { prefix: ["a"] }, [0, 3, 6, 9]],
    [parcels.indexes.byDepot, { start: ["b"] }, [1, 7, 2, 5, 8, 11]],
  ];
  const property = fc.property(
    fc.constantFrom(...lists),
    fc.integer({ min: 1, max: 6 }),
    fc.boolean(),
    ([list, bounds, expected], limit, reverse) =>
      cluster.run(async (client) => {
        const pages: number[][] = [];
        let cursor: string | undefined;
        do {
          const page = await (list as typeof parcels).page(client, {
            ...bounds,
            limit,
            reverse,
            cursor,
          });
          pages.push(page.entries.map(({ key }) => key[0]));
          cursor = page.next;
          assert.match(cursor ?? "end", /^[\w-]+$/);
        } while (cursor !== undefined);
        assert.equal(pages.flat(), reverse ? expected.toReversed() : expected);
        assert.is(pages.length, Math.ceil(expected.length / limit));
      }),
  );
  await fc.assert(property, { numRuns: 60 });
});

test("a forged or foreign cursor is refused, or stays within the bounds", () =>
  cluster.run(async (client) => {
    const { parcels } = releases();
    const { byCode, byDepot } = parcels.indexes;
    for (const id of [1, 2, 3, 4, 5, 6])
      await parcels.put(client, [id], { code: `c${id}`, depot: "abc"[id % 3]! });
    const { next } = await byDepot.page(client, { prefix: ["a"], limit: 1 });
    const within = await byDepot.page(client, { prefix: ["c"], cursor: next });
    assert.equal(
      within.entries.map(({ key }) => key[0]),
      [2, 5],
    );
    for (const list of [parcels, byCode, releases().parcels.indexes.byDepot])
      await failure(list.page(client, { cursor: next }), "misuse", /cursor/);
    for (const cursor of ["x", `${next}A`, `${next}=`, 7 as never, [next] as never])
      await failure(byDepot.page(client, { cursor }), "misuse", /cursor/);
    await failure(byDepot.page(client, { offset: 1 } as never), "misuse", /offset.*use cursor/);
    await failure(byDepot.page(client, { cursor: next, reverse: true }), "misuse", /direction/);
    await failure(parcels.page(client, { limit: 0 }), "misuse", /limit/);
    await failure(byDepot.get(client, ["a"]), "misuse", /must be unique/);
    assert.is((await parcels.page(client, { cursor: null })).entries.length, 6);
    assert.equal(await idsOf(byDepot.scan(client, { after: ["a"], limit: 3 })), [1, 4, 2]);
    assert.equal(await idsOf(byDepot.scan(client, { after: ["b"], reverse: true })), [6, 3]);
  }));

test("`of` gets the stored value, and the types are inferred", () =>
  cluster.run(async (client) => {
    const User = z.object({
      email: z.string().toLowerCase(),
      since: z.date().default(new Date(5)),
    });
    for (const [prefix, value] of [
      ["users", User],
      ["packed", codecs.msgpack(User)],
    ] as const) {
      const users = collection(prefix, {
        key: ["integer"],
        value,
        indexes: {
          byEmail: { key: ["string"], of: (user) => [user.email], unique: true },
          bySince: { key: ["integer"], of: (user) => [user.since.getTime()] },
          // @ts-expect-error The element has another type.
          wrong: { key: ["integer"], of: (user) => (user.email ? undefined : [user.email]) },
        },
      });
      await users.put(client, [1], { email: "Ada@X" });
      const found = await users.indexes.byEmail.get(client, ["ada@x"]);
      assert.is(found!.key[0] + found!.value.since.getTime(), 6);
      assert.equal(await idsOf(users.indexes.bySince.scan(client, { prefix: [5] })), [1]);
      // @ts-expect-error The index has a string.
      await failure(users.indexes.byEmail.get(client, [1]), "misuse", /string/);
      assert.match(Buffer.from((await client.get(users.pack([1])))!).toString(), /^rutile\/v1 /);
    }
    const notes = collection("notes", {
      key: ["integer"],
      value: codecs.text,
      indexes: { byLength: { key: ["integer"], of: (text) => [text.length] } },
    });
    await notes.put(client, [1], "four");
    assert.equal(await idsOf(notes.indexes.byLength.scan(client, { prefix: [4] })), [1]);
    const doubled = collection("doubled", {
      key: ["integer"],
      value: z.number().transform((n) => 2 * n),
    });
    await failure(doubled.put(client, [1], 1), "misuse", /a read would change.*before the put/);
  }));

test("a put may leave out a field that has a default", () =>
  cluster.run(async (client) => {
    const users = collection("defaults", {
      key: ["integer"],
      value: z.object({ age: z.int().default(7) }),
      indexes: { byAge: { key: ["integer"], of: (user) => [user.age] } },
    });
    await users.put(client, [1], {});
    // @ts-expect-error The input keeps its type.
    await failure(users.put(client, [2], { age: "old" }), "misuse", /age/);
    assert.equal(await idsOf(users.indexes.byAge.scan(client, { prefix: [7] })), [1]);
  }));

test.run();
