/**
 * Builds and drops of indexes while releases are mixed. Each release has a connection of its own.
 */
import * as assert from "uvu/assert";
import { codecs, collection, subspace } from "../../../client/index.ts";
import { suite } from "../../harness.ts";
import {
  EXACT,
  failure,
  idsOf,
  MODES,
  type Parcel,
  releases,
} from "../../rig/client/collection-support.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";

const test = suite("client: releases of a collection");
const cluster = new SimulatedCluster("collection-releases", 1);

const NOT_READY = /byDepot .* is not ready: call indexes.byDepot.build\(client\)/;
const LACKS = /has the index byDepot, which this program lacks.*dropIndex/;

test("an added index refuses reads until it is built, and then writers that lack it, until a drop", () =>
  cluster.run(async (client, ports) => {
    const { older, parcels, prefix } = releases();
    const { byDepot } = parcels.indexes;
    const old = cluster.clientOf(ports);
    await older.put(old, [1], { code: "a", depot: "x" });
    await parcels.put(client, [2], { code: "b", depot: "x" });
    await older.put(old, [2], { code: "b", depot: "y" });
    await failure(byDepot.page(client), "refused", NOT_READY);
    const before = await client.snapshot();
    assert.equal(await byDepot.build(client), { records: 2, added: 2, removed: 0 });
    assert.equal(await idsOf(byDepot.scan(client, { prefix: ["y"] })), [2]);
    await failure(byDepot.page(before), "refused", NOT_READY);
    await failure(older.delete(old, [1]), "refused", LACKS);
    assert.equal(await older.get(old, [1]), { code: "a", depot: "x" });

    const ready = await client.snapshot();
    await older.dropIndex(old, "byDepot");
    await older.delete(old, [1]);
    await failure(byDepot.page(client), "refused", NOT_READY);
    assert.equal(await idsOf(byDepot.scan(ready)), [1, 2]);
    await parcels.put(client, [3], { code: "c", depot: "x" });
    const all = subspace(prefix, { key: [], value: codecs.bytes }).pack([]);
    for await (const { key } of client.scan({ prefix: all }))
      assert.not.match(Buffer.from(key).toString("latin1"), "byDepot");
    await byDepot.build(client);
    assert.equal(await idsOf(byDepot.scan(client)), [3, 2]);
  }));

const COMMITS = [{}, { onePC: false }, { onePC: false, asyncCommit: false }];

test("a transaction from before the registration does not commit after the build", async () => {
  for (const commit of COMMITS)
    await cluster.run(async (client, ports) => {
      const { older, parcels } = releases();
      const old = cluster.clientOf(ports);
      await older.put(old, [0], { code: "first" });
      const open = [];
      for (const [id, mode] of MODES.entries()) {
        const t = await old.begin({ ...mode, ...commit });
        await older.put(t, [id + 1], { code: `c${id}`, depot: "x" });
        open.push(t);
      }
      await parcels.indexes.byDepot.build(client);
      for (const t of open) await failure(t.commit(), "conflict", /indexes .* have changed/);
      assert.equal(await idsOf(parcels.scan(client)), [0]);
    });
});

test("a writer within its lease commits before the build reads", () =>
  cluster.run(async (client, ports) => {
    const { older, parcels } = releases();
    const old = cluster.clientOf(ports);
    await older.put(old, [0], { code: "first" });
    const t = await old.begin();
    await older.put(t, [1], { code: "late", depot: "x" });
    const build = parcels.indexes.byDepot.build(client);
    await ports.clock.sleep(300, undefined);
    await t.commit();
    await build;
    assert.equal(await idsOf(parcels.indexes.byDepot.scan(client)), [1]);
  }));

test("a long transaction commits unless the indexes have changed, and is repeated if they have", () =>
  cluster.run(async (client, ports) => {
    const { older, parcels } = releases();
    await older.put(client, [0], { code: "first" });
    for (const [id, commit] of COMMITS.entries()) {
      const t = await client.begin(commit);
      await parcels.put(t, [id], { code: `c${id}`, depot: "x" });
      await ports.clock.sleep(3000, undefined);
      await t.commit();
    }
    let attempts = 0;
    await client.transaction(async (t) => {
      await parcels.put(t, [9], { code: "long", depot: "x" });
      if (++attempts === 1) await parcels.indexes.byDepot.build(cluster.clientOf(ports));
    });
    assert.is(attempts, 2);
    assert.equal(await idsOf(parcels.indexes.byDepot.scan(client)), [0, 1, 2, 9]);
  }));

test("a long transaction reads the definition once, however often readers push its commit", () =>
  cluster.run(async (reader, ports) => {
    const { plain } = releases();
    const methods: string[] = [];
    let pushes = 0;
    const tikv: typeof ports.transport.tikv = async (address, call, options) => {
      methods.push(call.method);
      if (call.method === "KvCommit" && pushes-- > 0) await plain.get(reader, [1]);
      return await ports.transport.tikv(address, call, options);
    };
    const client = cluster.clientOf({ ...ports, transport: { ...ports.transport, tikv } });
    const t = await client.begin({ onePC: false, asyncCommit: false });
    await plain.put(t, [1], { code: "a" });
    await ports.clock.sleep(1500, undefined);
    methods.length = 0;
    pushes = 2;
    await t.commit();
    assert.is(methods.join(" "), "KvPrewrite KvGet KvCommit KvCommit KvCommit");
  }));

test("a build that follows an interrupted drop waits for the readers of the old index", () =>
  cluster.run(async (client, ports) => {
    const { older, prefix } = releases();
    const changed = collection(prefix, {
      key: ["integer"],
      value: codecs.json<Parcel>(),
      indexes: { byCode: { key: ["integer"], of: (p) => [p.code.length] } },
    });
    const [reader, writer] = [cluster.clientOf(ports), cluster.clientOf(ports)];
    await older.put(reader, [1], { code: "a" });
    // The reader takes a lease that is later than the record, and so relies on it.
    await older.indexes.byCode.count(reader);
    const ending = new AbortController();
    const drop = older.dropIndex(client, "byCode", { signal: ending.signal });
    await ports.clock.sleep(200, undefined);
    ending.abort();
    await failure(drop, "cancelled", /./);
    const build = changed.indexes.byCode.build(client);
    await ports.clock.sleep(200, undefined);
    await changed.put(writer, [2], { code: "b" }).catch(() => undefined);
    assert.equal(await idsOf(older.indexes.byCode.scan(reader)), await idsOf(older.scan(reader)));
    await build;
    assert.equal(await changed.indexes.byCode.check(client), EXACT);
  }));

test("a record whose entry is too long is named by the build, and can be corrected", () =>
  cluster.run(async (client) => {
    const { older, parcels } = releases();
    const { byDepot } = parcels.indexes;
    const depot = "x".repeat(9000);
    for (const id of [1, 2]) await older.put(client, [id], { code: `c${id}`, depot });
    const error = await failure(byDepot.build(client), "misuse", /byDepot.*7000 bytes/);
    assert.equal(parcels.unpack(error.key), [1]);
    await failure(parcels.put(client, [3], { code: "c3", depot }), "misuse", /7000 bytes/);
    await parcels.put(client, [1], { code: "c1", depot: depot.slice(0, 6960) });
    await parcels.delete(client, [2]);
    await byDepot.build(client);
    assert.equal(await idsOf(byDepot.scan(client)), [1]);
  }));

test("first writers do not conflict, and of two releases one defines the indexes", () =>
  cluster.run(async (client, ports) => {
    const ONCE = { attempts: 1 };
    const one = releases().parcels;
    await Promise.all(
      [1, 2, 3, 4].map((id) => one.put(cluster.clientOf(ports), [id], { code: `c${id}` }, ONCE)),
    );
    assert.equal(await idsOf(one.indexes.byCode.scan(client)), [1, 2, 3, 4]);
    const outcomes = new Set<string>();
    for (const order of [
      [0, 1],
      [1, 0],
    ]) {
      const { older, parcels } = releases();
      const puts = order.map(async (i, place) => {
        await ports.clock.sleep(place, undefined);
        const put = [older, parcels][i]!.put(cluster.clientOf(ports), [i], {
          code: `c${i}`,
          depot: "x",
        });
        return put.then(
          () => "ok",
          (error) => error.reason,
        );
      });
      const refusals = (await Promise.all(puts)).filter((outcome) => outcome === "refused").length;
      const read = await idsOf(parcels.indexes.byDepot.scan(client)).then(
        String,
        (error) => error.reason,
      );
      outcomes.add(`${refusals} ${read}`);
    }
    assert.equal(
      [...outcomes].filter((outcome) => outcome !== "0 refused" && outcome !== "1 1"),
      [],
    );
  }));

test("releases that make their first writes at once on one connection keep the common indexes", () =>
  cluster.run(async (client) => {
    const { older, parcels } = releases();
    await Promise.all([parcels, older].map((one, id) => one.put(client, [id], { code: `c${id}` })));
    assert.equal(await idsOf(parcels.indexes.byCode.scan(client)), [0, 1]);
    await failure(parcels.indexes.byDepot.page(client), "refused", NOT_READY);
    const later = releases();
    await later.parcels.put(client, [1], { code: "a" });
    await failure(later.older.put(client, [2], { code: "b" }), "refused", LACKS);
  }));

test("a collection adopts a subspace, and its unique index stays unfinished on duplicates", () =>
  cluster.run(async (client) => {
    const { parcels, prefix } = releases();
    const { byCode } = parcels.indexes;
    const before = subspace(prefix, { key: ["integer"], value: codecs.json<Parcel>() });
    for (const id of [1, 2, 3]) await before.put(client, [id], { code: id === 2 ? "b" : "a" });
    await failure(byCode.get(client, ["b"]), "refused", /not ready/);
    await failure(
      byCode.build(client),
      "exists",
      /,3\] has the same value as .*,1\] in the unique index byCode/,
    );
    await failure(byCode.get(client, ["b"]), "refused", /not ready/);
    assert.equal(await byCode.check(client), {
      ...EXACT,
      duplicates: 1,
      duplicateRecords: [{ elements: ["a"], key: [3], owner: [1] }],
    });
    await parcels.delete(client, [1]);
    await byCode.build(client);
    assert.equal(await idsOf(byCode.scan(client)), [3, 2]);
    await failure(parcels.indexes.byDepot.page(client), "refused", NOT_READY);
  }));

test("check counts the writes that bypass the collection, and build repairs them", () =>
  cluster.run(async (client) => {
    const { parcels, bypass } = releases();
    const { byCode, byDepot } = parcels.indexes;
    for (const id of [1, 2, 3]) await parcels.put(client, [id], { code: `c${id}`, depot: "x" });
    await bypass.delete(client, [1]);
    await bypass.put(client, [2], { code: "c2", depot: "y" });
    await bypass.put(client, [3], { code: "c3", depot: "x" }, { expireInMs: 50_000 });
    assert.equal(await byDepot.check(client), { missing: 2, stale: 2, duplicates: 0 });
    await failure(idsOf(byDepot.scan(client)), "refused", /,2\].*bypassed.*build/);
    assert.equal(await byDepot.build(client), { records: 2, added: 2, removed: 2 });
    await parcels.put(client, [4], { code: "c1" });
    assert.equal(await byDepot.check(client), EXACT);
    await bypass.put(client, [5], { code: "c2" });
    await failure(byCode.build(client), "exists", /Duplicates in all: 1/);
    await failure(byCode.get(client, ["c2"]), "refused", /has found duplicates/);
    // The entry of the value belongs to another record, and must stay.
    await parcels.delete(client, [5]);
    assert.equal(await byCode.check(client), EXACT);
  }));

test("an interrupted build is continued, and concurrent builds share the work", () =>
  cluster.run(async (client, ports) => {
    const { plain, parcels } = releases();
    const { byCode, byDepot } = parcels.indexes;
    await client.transaction(async (t) => {
      for (let id = 0; id < 600; id++) await plain.put(t, [id], { code: `c${id}`, depot: "x" });
    });
    const ending = new AbortController();
    await failure(
      byDepot.build(client, { signal: ending.signal, onProgress: () => ending.abort() }),
      "cancelled",
      /./,
    );
    await failure(byDepot.page(client), "refused", NOT_READY);
    const seen: number[] = [];
    const result = await byDepot.build(client, { onProgress: ({ records }) => seen.push(records) });
    assert.equal([seen, result.added], [[256, 512, 600], 344]);
    const [one, other] = await Promise.all(
      [client, cluster.clientOf(ports)].map((own) => byCode.build(own)),
    );
    assert.is(one!.added + other!.added, 600);
    for (const index of [byCode, byDepot]) assert.equal(await index.check(client), EXACT);
  }));

test("an index that is declared differently is refused until it is dropped", () =>
  cluster.run(async (client) => {
    const { parcels, prefix } = releases();
    await parcels.put(client, [1], { code: "a" });
    await parcels.indexes.byDepot.drop(client);
    const changed = collection(prefix, {
      key: ["integer"],
      value: codecs.json<Parcel>(),
      indexes: { byCode: { key: ["string"], of: (p) => [p.code] } },
    });
    const { byCode } = changed.indexes;
    for (const call of [
      () => changed.put(client, [2], { code: "a" }),
      () => byCode.page(client),
      () => byCode.build(client),
    ])
      await failure(call(), "refused", /declares differently/);
    await byCode.drop(client);
    await changed.put(client, [2], { code: "a" });
    await byCode.build(client);
    assert.equal(await idsOf(byCode.scan(client)), [1, 2]);
  }));

const secondVersion = (
  prefix: ReturnType<typeof releases>["prefix"],
  step: (old: Parcel) => Parcel,
) =>
  collection(prefix, {
    key: ["integer"],
    value: codecs.json<Parcel>(),
    version: 2,
    migrations: { 2: step },
    indexes: { byCode: { key: ["string"], of: (p) => [p.code], unique: true } },
  });

test("a migration keeps an index ready unless it changes the entries", () =>
  cluster.run(async (client, ports) => {
    const { older, prefix } = releases();
    await older.put(client, [1], { code: "A" });
    const added = secondVersion(prefix, (old) => ({ ...old, depot: "main" }));
    const other = cluster.clientOf(ports);
    const found = await added.indexes.byCode.get(other, ["A"]);
    assert.equal(found?.value, { code: "A", depot: "main" });
    await older.put(client, [3], { code: "old" });
    await added.put(other, [3], { code: "new" });
    assert.equal(await added.indexes.byCode.check(client), EXACT);
    await added.delete(client, [3]);
    const lowered = secondVersion(prefix, (old) => ({ code: old.code.toLowerCase() }));
    const { byCode } = lowered.indexes;
    const duplicate = () => lowered.put(client, [2], { code: "a" });
    await failure(duplicate(), "refused", /a migration changes its entries.*build/);
    await failure(byCode.get(client, ["a"]), "refused", /a migration changes its entries.*build/);
    await byCode.build(client);
    assert.equal((await byCode.get(client, ["a"]))?.key, [1]);
    await failure(duplicate(), "exists", /the same value/);
    await failure(older.put(client, [2], { code: "B" }), "refused", /for version 2: upgrade/);
    await failure(older.indexes.byCode.get(client, ["A"]), "refused", /for version 2: upgrade/);
  }));

test("a record that a migration rejects fails no call for other records", () =>
  cluster.run(async (client, ports) => {
    const { older, prefix } = releases();
    await older.put(client, [1], { code: "" });
    await older.put(client, [2], { code: "b" });
    const checked = (old: Parcel): Parcel => {
      if (old.code === "") throw new Error("no code");
      return old;
    };
    const newer = secondVersion(prefix, checked);
    const other = cluster.clientOf(ports);
    await newer.put(other, [3], { code: "c" });
    await failure(newer.put(other, [4], { code: "b" }), "exists", /the same value/);
    assert.equal((await newer.indexes.byCode.get(other, ["b"]))?.key, [2]);
    await failure(newer.get(other, [1]), "misuse", /no code/);
    const raised = secondVersion(prefix, (old) => ({ code: checked(old).code.toUpperCase() }));
    const write = raised.put(cluster.clientOf(ports), [4], { code: "B" });
    await failure(write, "refused", /a migration changes its entries.*build/);
  }));

test("an index that is replaced before a migration lets all writes go on", () =>
  cluster.run(async (client, ports) => {
    const { older, prefix } = releases();
    await older.put(client, [1], { code: "A" });
    const declared = { key: ["integer"], value: codecs.json<Parcel>() } as const;
    const unique = { key: ["string"], unique: true } as const;
    const byLower = { ...unique, of: (p: Parcel) => [p.code.toLowerCase()] as const };
    const byCode = { ...unique, of: (p: Parcel) => [p.code] as const };
    const both = collection(prefix, { ...declared, indexes: { byCode, byLower } });
    await both.indexes.byLower.build(client);
    await both.indexes.byCode.drop(client);
    const migrations = { 2: (old: Parcel) => ({ code: old.code.toLowerCase() }) };
    const newer = collection(prefix, { ...declared, version: 2, migrations, indexes: { byLower } });
    const other = cluster.clientOf(ports);
    await newer.put(other, [2], { code: "b" });
    await both.put(client, [3], { code: "C" });
    for (const code of ["a", "c"])
      await failure(newer.put(other, [4], { code }), "exists", /the same value/);
    assert.equal(await newer.indexes.byLower.check(other), EXACT);
  }));

test("a serializable transaction does not rely on an index that was dropped before its commit", () =>
  cluster.run(async (client, ports) => {
    const { older, parcels } = releases();
    const other = cluster.clientOf(ports);
    await parcels.put(client, [1], { code: "a" });
    const t = await client.begin({ isolation: "serializable" });
    assert.equal(await idsOf(parcels.indexes.byDepot.scan(t)), []);
    await parcels.indexes.byDepot.drop(other);
    await older.put(other, [2], { code: "b", depot: "x" });
    await t.put("no parcel is in a depot", "");
    await failure(t.commit(), "conflict", /no longer ready/);
  }));

test.run();
