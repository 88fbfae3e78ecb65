/** An index is right, or it refuses: before its build, after a change of `of`, and under a mark. */
import * as assert from "uvu/assert";
import { type Key, keyFromBytes, keyToBytes } from "../../../engine/base/bytes.ts";
import { MARK_MS, whileMarked } from "../../../client/core/collections/marks.ts";
import { DENIED, PERMISSION_DENIED } from "../../../engine/protocol/status.ts";
import { codecs, collection, subspace, type TxnClient } from "../../../client/index.ts";
import { suite } from "../../harness.ts";
import {
  EXACT,
  failure,
  idsOf,
  MODES,
  observed,
  type Parcel,
  releases,
} from "../../rig/client/collection-support.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";

const test = suite("client: refusals of a collection");
const cluster = new SimulatedCluster("collection-refusals", 1);

const TYPES = { key: ["integer"], value: codecs.json<Parcel>() } as const;
const UNBUILT = /byCode .* is not built.*indexes.byCode.build\(client\).*staged: true/;
const CHANGED = /`of` has changed.*build/;
const MARKED = /marked for a repair.*build/;
const NOTED = /has found duplicates.*build/;

/** All declarations from here have the same text of `of`. */
const declare = (prefix: string, codeOf = (code: string): string | undefined => code, more = {}) =>
  collection(prefix, {
    ...TYPES,
    indexes: {
      byCode: {
        key: ["string"],
        of: ({ code }) => (codeOf(code) === undefined ? undefined : [codeOf(code)!]),
        unique: true,
        ...more,
      },
    },
  });

const lower = (code: string): string => code.toLowerCase();

const fill = (client: TxnClient, prefix: string, count: number, codeOf: (id: number) => string) =>
  client.transaction((t) => {
    const parcels = declare(prefix);
    return Promise.all(
      Array.from({ length: count }, (_, id) => parcels.insert(t, [id], { code: codeOf(id) })),
    );
  });

const spoiling = (prefix: string) => [
  { prefix: `\x02${prefix}\0` as Key, during: ["byCode"], after: ["byCode"] },
];

test("an unbuilt unique index refuses puts unless it is staged or dropped", () =>
  cluster.run(async (client, ports) => {
    const { plain, older, prefix } = releases();
    const staged = declare(prefix, undefined, { staged: true });
    const other = cluster.clientOf(ports);
    await staged.put(client, [1], { code: "a" });
    await plain.put(other, [2], { code: "a" });
    await failure(older.put(other, [3], { code: "b" }), "refused", UNBUILT);
    await failure(staged.indexes.byCode.build(client), "exists", /Duplicates in all: 1/);
    // The build knows all values now, so the duplicates can be corrected.
    await older.put(other, [1], { code: "b" });
    await failure(older.put(other, [3], { code: "a" }), "refused", NOTED);
    await staged.indexes.byCode.build(client);
    for (const one of [staged, older])
      await failure(one.put(other, [3], { code: "a" }), "exists", /the same value/);
    const drop = older.indexes.byCode.drop(client);
    for (let id = 10; id < 20; id++) {
      await older.put(other, [id], { code: `c${id}` });
      await ports.clock.sleep(300, undefined);
    }
    await drop;
    await older.put(other, [3], { code: "a" });
  }));

test("a build that has ended counts for a put whose transaction has used the cached definition", () =>
  cluster.run(async (client, ports) => {
    /** The transaction has deleted a record under a cached definition with an unfinished build. */
    async function afterDeletion(change: object, codeOf?: typeof lower) {
      const { prefix } = releases();
      const key = keyToBytes(`\x02${prefix}\0\xfe` as Key);
      const edit = async (fields: object) => {
        const { format, indexes } = JSON.parse(keyFromBytes((await client.get(key))!));
        await client.put(key, JSON.stringify({ format, indexes: [{ ...indexes[0], ...fields }] }));
      };
      await fill(client, prefix, 2, (id) => ["ada", "Bob"][id]!);
      await edit({ state: "building" });
      const [parcels, other] = [declare(prefix, codeOf), cluster.clientOf(ports)];
      await parcels.delete(other, [9]);
      await edit(change);
      const t = await other.begin();
      await parcels.delete(t, [0]);
      return { parcels, t };
    }
    const built = await afterDeletion({ state: "ready" });
    await failure(built.parcels.put(built.t, [2], { code: "Bob" }), "exists", /the same value/);
    await built.parcels.put(built.t, [2], { code: "ada" });
    await built.t.commit();
    assert.equal(await idsOf(built.parcels.indexes.byCode.scan(client)), [1, 2]);
    assert.equal(await built.parcels.indexes.byCode.check(client), EXACT);
    for (const [{ parcels, t }, reason, text] of [
      [await afterDeletion({}), "refused", UNBUILT],
      [await afterDeletion({ state: "ready", id: "1" }), "conflict", /indexes .* have changed/],
      [await afterDeletion({ state: "ready" }, lower), "refused", CHANGED],
    ] as const)
      await failure(parcels.put(t, [2], { code: "bob" }), reason, text);
  }));

test("a changed `of` refuses what could be wrong, on any connection, until a build", () =>
  cluster.run(async (client, ports) => {
    for (const mode of MODES) {
      const { prefix } = releases();
      const before = declare(prefix);
      await fill(client, prefix, 2, (id) => ["Ada", "bob"][id]!);
      const after = declare(prefix, lower);
      const { byCode } = after.indexes;
      assert.is(await before.indexes.byCode.count(client), 2);
      for (const own of [client, cluster.clientOf(ports)]) {
        await failure(after.put(own, [5], { code: "ada" }, mode), "refused", CHANGED);
        await failure(byCode.get(own, ["ada"]), "refused", CHANGED);
        await failure(byCode.count(own), "refused", CHANGED);
        assert.equal((await byCode.get(own, ["bob"]))?.key, [1]);
        assert.is(await before.indexes.byCode.get(own, ["ada"]), undefined);
      }
      await byCode.build(client);
      await failure(after.put(client, [5], { code: "ADA" }, mode), "exists", /the same value/);
      await failure(before.put(client, [5], { code: "Ada" }, mode), "refused", CHANGED);
    }
  }));

test("the sample has the last records and those of entries, and calls notice other records", () =>
  cluster.run(async (client, ports) => {
    const rare = (id: number) => (n: number) => (n === id ? "Z" : `${1000 + n}`);
    const [last, listed, middle] = [releases().prefix, releases().prefix, releases().prefix];
    await fill(client, last, 400, rare(399));
    await failure(declare(last, lower).indexes.byCode.get(client, ["z"]), "refused", CHANGED);
    await fill(client, listed, 400, (id) => (id === 300 ? "0" : `${1000 + id}`));
    const sparse = declare(listed, (code) => (code === "0" ? undefined : code));
    await failure(sparse.indexes.byCode.count(client), "refused", CHANGED);
    await fill(client, middle, 400, rare(300));
    const after = declare(middle, lower);
    const { byCode } = after.indexes;
    const meetings = [
      (own: TxnClient) => after.put(own, [300], { code: "y" }),
      (own: TxnClient) => idsOf(byCode.scan(own)),
    ];
    for (const meet of meetings) {
      const own = cluster.clientOf(ports);
      assert.is(await byCode.count(own), 400);
      await failure(meet(own), "refused", CHANGED);
      await failure(byCode.get(own, ["z"]), "refused", CHANGED);
    }
  }));

test("concurrent calls and new declarations share one sample", () =>
  cluster.run(async (writer, given) => {
    const { prefix } = releases();
    await fill(writer, prefix, 5, String);
    const { ports, seen } = observed(given);
    const client = cluster.clientOf(ports);
    const miss = () => declare(prefix).indexes.byCode.get(client, ["none"]);
    await Promise.all(Array.from({ length: 20 }, miss));
    for (let i = 0; i < 5; i++) await miss();
    const scans = seen.calls.filter(({ method }) => method === "KvScan");
    assert.is(scans.length, 3, "of the entries, the first records and the last ones");
  }));

test("a marked index answers lookups that find a record, and refuses what could be wrong", () =>
  cluster.run(async (client, ports) => {
    const { older, bypass, prefix } = releases();
    const { byCode } = older.indexes;
    const other = cluster.clientOf(ports);
    await fill(other, prefix, 2, (id) => `c${id}`);
    await whileMarked(client, spoiling(prefix), {}, async () => {
      await bypass.put(client, [7], { code: "new" });
      await failure(byCode.get(other, ["new"]), "refused", MARKED);
      await failure(byCode.build(other), "refused", /restore or an import has written/);
    });
    assert.equal((await byCode.get(other, ["c1"]))?.key, [1]);
    await failure(byCode.page(other), "refused", MARKED);
    await failure(older.put(other, [8], { code: "new" }), "refused", MARKED);
    await failure(older.put(other, [8], { code: "c1" }), "exists", /the same value/);
    await older.put(other, [7], { code: "new", depot: "x" });
    await older.delete(other, [0]);
    await byCode.build(client);
    await older.put(other, [8], { code: "free" });
    assert.equal(await idsOf(byCode.scan(other)), [1, 8, 7]);
  }));

test("a build clears no mark from after its start, and outwaits a writer that has died", () =>
  cluster.run(async (client, ports) => {
    const { plain, older, prefix } = releases();
    const { byCode } = older.indexes;
    await plain.put(client, [1], { code: "a" });
    const build = failure(byCode.build(client), "refused", /restore or an import has written/);
    await ports.clock.sleep(300, undefined);
    await whileMarked(client, spoiling(prefix), {}, () => build);
    await failure(byCode.count(client), "refused", MARKED);
    const never = new Promise<never>(() => undefined);
    let isDead = false;
    const sleep: typeof ports.clock.sleep = (ms, signal) =>
      ports.clock.sleep(ms, signal).then(() => (isDead ? never : undefined));
    const dying = cluster.clientOf({
      ...ports,
      clock: { nowMs: () => ports.clock.nowMs(), sleep },
    });
    await new Promise<void>((resolve) => {
      void whileMarked(dying, spoiling(prefix), {}, () => ((isDead = true), resolve(), never));
    });
    const startMs = ports.clock.nowMs();
    await byCode.build(client);
    assert.ok(ports.clock.nowMs() - startMs > MARK_MS / 2);
    assert.is(await byCode.count(client), 1);
  }));

test("an index that is built during plain writes gets their mark", () =>
  cluster.run(async (client) => {
    const { plain, older, bypass, prefix } = releases();
    const { byCode } = older.indexes;
    await plain.put(client, [1], { code: "a" });
    const withoutIndexes = [{ ...spoiling(prefix)[0]!, during: [], after: [], known: [] }];
    await whileMarked(client, withoutIndexes, {}, async () => {
      await byCode.build(client);
      await bypass.put(client, [2], { code: "b" });
    });
    await failure(byCode.count(client), "refused", MARKED);
    await byCode.build(client);
    assert.is(await byCode.count(client), 2);
  }));

test("a user who may not scan all records can use the index", () =>
  cluster.run(async (writer, ports) => {
    const { older, prefix } = releases();
    await fill(writer, prefix, 2, String);
    const tikv: typeof ports.transport.tikv = (address, call, options) =>
      call.method === "KvScan"
        ? Promise.resolve({
            ok: false,
            reason: "refused",
            code: PERMISSION_DENIED,
            message: `${DENIED}: lacks read`,
          })
        : ports.transport.tikv(address, call, options);
    const client = cluster.clientOf({ ...ports, transport: { ...ports.transport, tikv } });
    await older.put(client, [5], { code: "a" });
    await failure(older.put(client, [6], { code: "a" }), "exists", /the same value/);
    assert.is(await older.indexes.byCode.get(client, ["none"]), undefined);
  }));

test("a repair names its duplicates, and all other values keep working", () =>
  cluster.run(async (client) => {
    const { older, bypass, prefix } = releases();
    const { byCode } = older.indexes;
    await fill(client, prefix, 103, (id) => `c${id}`);
    await client.transaction(async (t) => {
      for (let id = 0; id < 102; id++) await bypass.put(t, [200 + id], { code: `c${id}` });
    });
    const { message } = await failure(byCode.build(client), "exists", /in all: 102, of which 100/);
    assert.is(message.match(/has the same value/g)!.length, 100);
    const { duplicates, duplicateRecords } = await byCode.check(client);
    assert.equal([duplicates, duplicateRecords!.length], [102, 102]);
    assert.equal((await byCode.get(client, ["c102"]))?.key, [102]);
    assert.is(await byCode.get(client, ["none"]), undefined);
    await older.put(client, [500], { code: "d" });
    assert.is(await byCode.count(client, { start: ["d"] }), 1);
    await failure(byCode.count(client), "refused", NOTED);
    // Record 201 still has the value, without an entry.
    await older.delete(client, [1]);
    await failure(byCode.get(client, ["c1"]), "refused", NOTED);
    await failure(older.put(client, [501], { code: "c1" }), "refused", NOTED);
    await failure(byCode.build(client), "exists", /in all: 101/);
    assert.equal((await byCode.get(client, ["c1"]))?.key, [201]);
    await older.clear(client, { start: [200] });
    await byCode.build(client);
    assert.equal([await byCode.count(client), await byCode.check(client)], [102, EXACT]);
  }));

test("nested prefixes are refused, and `clear` leaves the records that already lie under one", () =>
  cluster.run(async (client) => {
    const value = codecs.text;
    const pairOf = (name: string) =>
      [
        collection(name, { key: ["string", "integer"], value }),
        collection([name, "users"], { key: ["integer"], value }),
      ] as const;
    const [outer, inner] = pairOf("app");
    await outer.put(client, ["theme", 1], "dark");
    await failure(inner.put(client, [1], "Ada"), "misuse", /mix with .*\["app"\]/);
    const [late, early] = pairOf("shop");
    await early.put(client, [1], "Ada");
    await failure(late.put(client, ["theme", 1], "dark"), "misuse", /mix with .*"users"/);
    const around = subspace("shop", { key: ["string"], value });
    await failure(around.clear(client), "misuse", /records of collection \["shop","users"\]/);
    // As an earlier release has stored them.
    await client.put(Buffer.from("\x02shop\0\xfe", "latin1"), '{"format":1,"indexes":[]}');
    await late.put(client, ["theme", 1], "dark");
    await early.put(client, [2], "Bob");
    assert.is(await late.clear(client), 1);
    assert.equal(await idsOf(early.scan(client)), [1, 2]);
  }));

test("a subspace cannot write in a collection while that has a stored index", () =>
  cluster.run(async (client) => {
    const { older, space } = releases();
    await space.put(client, [1], { code: "a" });
    await older.indexes.byCode.build(client);
    const writes = [
      () => space.put(client, [2], { code: "a" }),
      () => client.transaction((t) => space.insert(t, [2], { code: "a" })),
      () => space.delete(client, [1]),
      () => space.clear(client, { start: [1] }),
      () => space.clear(client),
    ];
    for (const write of writes) await failure(write(), "misuse", /bypass the index byCode/);
    await older.indexes.byCode.drop(client);
    for (const write of [0, 2, 3, 4]) await writes[write]!();
  }));

test("waiting writes share bounded reads, whatever their timeouts", () =>
  cluster.run(async (writer, given) => {
    const { older, prefix } = releases();
    await fill(writer, prefix, 600, String);
    // The index then knows this function, so no comparison runs beside the writes.
    await older.indexes.byCode.build(writer);
    const { ports, seen } = observed(given);
    const client = cluster.clientOf(ports);
    await older.indexes.byCode.count(client);
    [seen.calls.length, seen.roundTrips] = [0, 0];
    const t = await client.begin();
    await Promise.all(
      Array.from({ length: 600 }, (_, id) => older.delete(t, [id], { timeoutMs: 9000 + id })),
    );
    await t.rollback();
    const records = seen.calls.map((one) =>
      one.method === "KvBatchGet"
        ? one.request.keys.filter((key) => !key.includes("byCode")).length
        : 0,
    );
    assert.is(Math.max(...records), 128);
    assert.ok(seen.roundTrips < 20, `${seen.roundTrips} round trips`);
  }));

test("a write does not fail because the shared read of a later write's record hangs", () =>
  cluster.run(async (writer, ports) => {
    const { older, prefix } = releases();
    await fill(writer, prefix, 3, String);
    const hanging = `\x02${prefix}\0\x15\x02`;
    const tikv: typeof ports.transport.tikv = async (address, call, options) => {
      const text = JSON.stringify(call.request, (_, one) => (typeof one === "bigint" ? 0 : one));
      if (!text.includes(JSON.stringify(hanging)))
        return ports.transport.tikv(address, call, options);
      return await ports.transport.tikv("nowhere:1", call, options);
    };
    const client = cluster.clientOf({ ...ports, transport: { ...ports.transport, tikv } });
    for (const pessimistic of [false, true]) {
      const t = await client.begin({ pessimistic });
      const puts = [0, 1, 2].map((id) =>
        older.put(t, [id], { code: `n${id}` }, { timeoutMs: 2000 }),
      );
      const results = (await Promise.allSettled(puts)).map(({ status }) => status);
      assert.equal(results, ["fulfilled", "fulfilled", "rejected"]);
      await t.rollback();
    }
  }));

test.run();
