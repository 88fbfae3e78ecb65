/** `ofEach`, `count` and `writeAs`. */
import * as assert from "uvu/assert";
import { z } from "zod";
import { codecs, collection, type IndexOptions } from "../../../client/index.ts";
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

const test = suite("client: tags, counts and rollouts of a collection");
const cluster = new SimulatedCluster("collection-additions", 1);

const Ticket = z.object({ tags: z.array(z.string()), aliases: z.array(z.string()).default([]) });
const untagged = (prefix: string) =>
  collection(prefix, { key: ["integer", "string"], value: Ticket });
const ticketsOf = (prefix: string) =>
  collection(prefix, {
    key: ["integer", "string"],
    value: Ticket,
    indexes: {
      byTag: {
        key: ["string", "string"],
        ofEach: (ticket, [, project]) => ticket.tags.map((tag) => [project, tag]),
      },
      byAlias: { key: ["string"], ofEach: (one) => one.aliases.map((a) => [a]), unique: true },
      byProject: { key: ["string"], of: (_, [, project]) => [project] },
    },
  });

test("`ofEach` lists a record once under each of its entries, which may be unique", () =>
  cluster.run(async (client) => {
    for (const [i, mode] of MODES.entries()) {
      const tickets = ticketsOf(`tickets${i}`);
      const { byTag, byAlias, byProject } = tickets.indexes;
      await tickets.put(
        client,
        [1, "web"],
        { tags: ["bug", "ui", "bug"], aliases: ["a", "b", "a"] },
        mode,
      );
      await tickets.put(client, [2, "web"], { tags: ["bug"] }, mode);
      await tickets.put(client, [3, "app"], { tags: ["bug"] }, mode);
      assert.equal(await idsOf(byTag.scan(client, { prefix: ["web"] })), [1, 2, 1]);
      assert.equal(await idsOf(byProject.scan(client)), [3, 1, 2]);
      const taken = tickets.put(client, [2, "web"], { tags: [], aliases: ["c", "b"] }, mode);
      assert.equal(byAlias.unpack((await failure(taken, "exists", /byAlias/)).key), ["b"]);
      await client.transaction(async (t) => {
        await tickets.put(t, [1, "web"], { tags: ["ui", "new"], aliases: ["a"] });
        await tickets.put(t, [2, "web"], { tags: ["bug"], aliases: ["c", "b"] });
        await tickets.delete(t, [3, "app"]);
      }, mode);
      assert.equal(await idsOf(byTag.scan(client)), [2, 1, 1]);
      assert.equal((await byAlias.get(client, ["b"]))?.key, [2, "web"]);
      for (const index of [byTag, byAlias, byProject])
        assert.equal(await index.check(client), EXACT);
    }
  }));

test("a record may have 1,000 entries, and a build or a `clear` bounds those of a transaction", () =>
  cluster.run(async (_, given) => {
    const { ports, seen } = observed(given);
    const client = cluster.clientOf(ports);
    const tickets = ticketsOf("many");
    const tags = Array.from({ length: 1000 }, (__, i) => `${i}`);
    for (const id of [1, 2, 3, 4])
      await untagged("many").put(client, [id, "p"], { tags: [...tags, "0"] });
    const done: number[] = [];
    await tickets.indexes.byTag.build(client, { onProgress: ({ records }) => done.push(records) });
    assert.equal([done, await tickets.indexes.byTag.count(client)], [[3, 4], 4000]);
    await tickets.indexes.byAlias.build(client);
    const more = tickets.put(client, [1, "p"], { tags: [...tags, "more"] });
    await failure(more, "misuse", /`ofEach` of index byTag.*1000 different entries/);
    seen.calls.length = 0;
    assert.is(await tickets.clear(client), 4);
    const starts = seen.calls.flatMap((one) =>
      one.method === "KvPrewrite" ? [one.request.startVersion] : [],
    );
    assert.equal([new Set(starts).size, await tickets.indexes.byTag.count(client)], [2, 0]);
  }));

test("a scan and a count compute the entries of a record once, however many it has", () =>
  cluster.run(async (client) => {
    let computed = 0;
    const ofEach = (tags: string[]) => ((computed += 1), tags.map((tag) => [tag] as const));
    const tagged = collection("computed", {
      key: ["integer"],
      value: codecs.json<string[]>(),
      indexes: { byTag: { key: ["string"], ofEach } },
    });
    const tags = Array.from({ length: 100 }, (_, i) => `${i}`);
    for (const id of [1, 2, 3]) await tagged.put(client, [id], tags);
    await client.transaction(async (t) => {
      await tagged.put(t, [1], tags);
      computed = 0;
      assert.equal([(await idsOf(tagged.indexes.byTag.scan(t))).length, computed], [300, 3]);
      assert.equal([await tagged.indexes.byTag.count(t), computed], [300, 4]);
    });
  }));

test("`of` gets the record's key, however it declares its parameters", () =>
  cluster.run(async (client) => {
    const inner = (_: unknown, [id]: any) => [id];
    const functions: ((...given: any[]) => any)[] = [
      inner,
      (_, key) => [`${key?.[0]}`],
      (_, key = ["a default"]) => key,
      (...given) => inner(given[0], given[1]),
    ];
    for (const [i, of] of functions.entries()) {
      const notes = collection(`second${i}`, {
        key: ["string"],
        value: codecs.text,
        indexes: { byId: { key: ["string"], of } satisfies IndexOptions<["string"], string> },
      });
      await notes.put(client, ["the key"], "");
      assert.is(await notes.indexes.byId.count(client, { prefix: ["the key"] }), 1, String(of));
    }
  }));

test("the definition tells `of` from `ofEach`", () =>
  cluster.run(async (client) => {
    const tickets = ticketsOf("marked");
    await tickets.put(client, [1, "p"], { tags: ["a"] });
    const stored = await client.get(Buffer.from("\x02marked\0\xfe", "latin1"));
    const { format, indexes } = JSON.parse(Buffer.from(stored!).toString());
    assert.equal(
      [format, ...indexes.map(({ key }: { key: string[] }) => key.join())],
      [1, "string,string,ofEach", "string,ofEach", "string"],
    );
    const other = collection("marked", {
      key: ["integer", "string"],
      value: Ticket,
      indexes: {
        byAlias: { key: ["string"], of: (one) => [one.aliases[0]!], unique: true },
        byProject: { key: ["string"], of: () => ["p"] },
      },
    });
    await failure(other.indexes.byAlias.page(client), "refused", /ofEach .* declares differently/);
    assert.is(await other.indexes.byProject.count(client), 1);
  }));

test("the types and the errors tell `of` from `ofEach`", () =>
  cluster.run(async (client) => {
    const types = { key: ["integer"], value: Ticket } as const;
    const inOf = collection("inOf", {
      ...types,
      // @ts-expect-error `of` returns one entry.
      indexes: { byTag: { key: ["string"], of: (one) => one.tags } },
    });
    await failure(inOf.put(client, [1], { tags: ["a", "b"] }), "misuse", /declare `ofEach`/);
    const flat = collection("flat", {
      ...types,
      // @ts-expect-error Each entry is an array.
      indexes: { byTag: { key: ["string"], ofEach: (one) => one.tags } },
    });
    await failure(
      flat.put(client, [1], { tags: ["a"] }),
      "misuse",
      /each item .* \[string\], not "a"/,
    );
    collection("ofKey", {
      ...types,
      // @ts-expect-error The record's key has a number.
      indexes: { byId: { key: ["string"], ofEach: (_, [id]) => [[id]] } },
    });
    const both = { key: ["string"], of: () => undefined, ofEach: () => [] } as const;
    // @ts-expect-error An index has one function.
    assert.throws(() => collection("both", { ...types, indexes: { both } }), /left out beside/);
  }));

test("`count` agrees with `scan` for all bounds, and fetches no records", () =>
  cluster.run(async (writer, given) => {
    const { parcels } = releases();
    const { byDepot } = parcels.indexes;
    for (let id = 0; id < 9; id++) {
      const expiry = id === 8 ? { expireInMs: 1 } : {};
      await parcels.put(writer, [id], { code: `c${id}`, depot: "abc"[id % 3]! }, expiry);
    }
    await given.clock.sleep(200, undefined);
    const { ports, seen } = observed(given);
    const client = cluster.clientOf(ports);
    // The connection's first call takes a sample of the records.
    await byDepot.count(client);
    const cases: [list: any, bounds: object, count: number][] = [
      [parcels, {}, 8],
      [parcels, { start: [2], end: [5], pageSize: 2 }, 3],
      [parcels, { after: [2], reverse: true }, 2],
      [parcels, { start: [5], end: [5] }, 0],
      [parcels, { limit: 3 }, 3],
      [byDepot, { pageSize: 3 }, 8],
      [byDepot, { prefix: ["c"] }, 2],
      [byDepot, { after: ["a"], end: ["c"] }, 3],
      [byDepot, { reverse: true, limit: 5, pageSize: 2 }, 5],
    ];
    for (const from of [client, await client.snapshot()])
      for (const [list, bounds, count] of cases) {
        seen.calls.length = 0;
        assert.is(await list.count(from, bounds), count, JSON.stringify(bounds));
        for (const { method, request } of seen.calls) {
          assert.is.not(method, "KvBatchGet");
          if (method === "KvScan" && list === parcels) assert.ok(request.keyOnly);
        }
        assert.is((await idsOf(list.scan(from, bounds))).length, count);
      }
    await failure(byDepot.count(client, { prefix: [1 as never] }), "misuse", /prefix/);
  }));

test("`count` leaves out the snapshot's entry of a record that the transaction has replaced", () =>
  cluster.run(async (client) => {
    const { parcels } = releases();
    await parcels.put(client, [1], { code: "a", depot: "old" });
    const t = await client.begin({ pessimistic: true });
    await parcels.put(client, [1], { code: "a", depot: "new" });
    await parcels.put(t, [1], { code: "a", depot: "own" });
    assert.is(await parcels.indexes.byDepot.count(t), 1);
    await t.rollback();
  }));

test("a serializable transaction does not commit if what it has counted has changed", () =>
  cluster.run(async (client) => {
    const { parcels } = releases();
    await parcels.put(client, [0], { code: "first", depot: "x" });
    for (const [id, list] of [parcels, parcels.indexes.byDepot].entries()) {
      const t = await client.begin({ isolation: "serializable" });
      await t.put("count", `${await list.count(t)}`);
      await parcels.put(client, [id + 1], { code: `c${id}`, depot: "x" });
      await failure(t.commit(), "conflict", /./);
    }
  }));

const InEuros = z.object({ euros: z.number(), at: z.date() });
const InCents = z.object({ cents: z.int(), at: z.date(), shelf: z.string().default("none") });
const migrations = {
  2: ({ euros, at }: z.infer<typeof InEuros>) => ({ cents: Math.round(euros * 100), at }),
};

test("`writeAs` stores what the previous release reads, with the entries of the value read back", () =>
  cluster.run(async (client) => {
    for (const format of [codecs.json, codecs.msgpack]) {
      const prefix = ["items", format.name];
      const before = collection(prefix, { key: ["integer"], value: format(InEuros) });
      const byShelf = {
        key: ["string"],
        of: (item: { shelf: string }) => [item.shelf] as const,
      } as const;
      const second = {
        key: ["integer"],
        value: format(InCents),
        version: 2,
        migrations,
        indexes: { byShelf },
      } as const;
      const stepOne = collection(prefix, {
        ...second,
        writeAs: { version: 1, convert: ({ cents, at }) => ({ euros: cents / 100, at }) },
      });
      const at = new Date(5);
      await collection(prefix, second).put(client, [1], { cents: 400, at, shelf: "A" });
      await failure(stepOne.put(client, [1], { cents: 350, at, shelf: "B" }), "misuse", /shelf/);
      await stepOne.put(client, [1], { cents: 350, at });
      assert.equal(await before.get(client, [1]), { euros: 3.5, at });
      const { entries } = await stepOne.indexes.byShelf.page(client, { prefix: ["none"] });
      assert.equal(entries, [{ key: [1], value: { cents: 350, at, shelf: "none" } }]);
      assert.equal(await stepOne.indexes.byShelf.check(client), EXACT);
      await collection(prefix, second).put(client, [1], { cents: 400, at });
      await failure(before.get(client, [1]), "misuse", /upgrade this program.*`writeAs`/);
    }
  }));

test("mistakes in `writeAs` are refused, and store nothing", () =>
  cluster.run(async (client) => {
    const declare = (writeAs: object, more: object = {}) =>
      collection("mistakes", {
        key: ["integer"],
        value: InCents,
        version: 2,
        migrations,
        writeAs: writeAs as never,
        ...more,
      });
    const convert = (value: unknown) => value;
    for (const version of [0, 2, 1.5, undefined])
      assert.throws(() => declare({ version, convert }), /writeAs.version/);
    assert.throws(() => declare({ version: 1 }), /writeAs.convert/);
    assert.throws(() => declare({ version: 1, convert, to: 1 }), /a field of writeAs/);
    assert.throws(() => declare({ version: 1, convert }, { migrations: {} }), /migrations\[2\]/);
    const converts: [(value: unknown) => unknown, RegExp][] = [
      [convert, /result of `writeAs.convert` cannot be stored and read back.*cents/],
      [() => undefined, /`writeAs.convert` fails: it must return the value/],
      [(value) => Promise.resolve(value), /must be synchronous/],
    ];
    for (const [wrong, text] of converts) {
      const items = declare({ version: 1, convert: wrong });
      await failure(items.put(client, [1], { cents: 1, at: new Date(0) }), "misuse", text);
      assert.is(await items.count(client), 0);
    }
  }));

test.run();
