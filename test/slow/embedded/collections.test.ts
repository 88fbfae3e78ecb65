/** Collections in embedded databases, whose only client revokes its leases instead of waiting. */
import { createRequire } from "node:module";
import { mock } from "node:test";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { INTERNALS } from "../../../client/core/reads/internals.ts";
import type * as Client from "../../../client/index.ts";
import { restore } from "../../../embedded/index.ts";
import { EXACT, failure, idsOf, releases } from "../../rig/client/collection-support.ts";
import { suite } from "../../harness.ts";
import { scratch, using } from "../../rig/embedded/databases.ts";

const test = suite("embedded: collections");

const METHODS = ["get", "put", "delete", "scan"];

test("a build under a stopped clock ends, and misses no transaction that is open or commits", () =>
  using(":memory:", async ({ client }) => {
    const { older, parcels } = releases();
    const { byDepot } = parcels.indexes;
    const realNow = Date.now;
    const nowMs = realNow();
    Date.now = () => nowMs;
    try {
      const open = await client.begin();
      await older.put(open, [0], { code: "open", depot: "x" });
      const write = async (first: number): Promise<void> => {
        for (let id = first; ; id += 4)
          await older.put(client, [id], { code: `c${id}`, depot: "x" });
      };
      const writers = Promise.all(
        [1, 2, 3, 4].map((first) => failure(write(first), "refused", /lacks/)),
      );
      await Promise.all([byDepot.build(client), writers]);
      await failure(open.commit(), "conflict", /have changed/);
      assert.equal(await idsOf(byDepot.scan(client)), await idsOf(parcels.scan(client)));
      await byDepot.drop(client);
      await older.put(client, [0], { code: "again" });
    } finally {
      Date.now = realNow;
    }
  }));

test("a wrapper of a transaction, snapshot or client is refused, and nothing is stored", () =>
  using(":memory:", async ({ client }) => {
    const { parcels } = releases();
    const { byCode } = parcels.indexes;
    const bound = (target: any, name: string | symbol) => target[name]?.bind?.(target);
    const wrappers: ((target: any) => any)[] = [
      (target) => new Proxy(target, {}),
      (target) => new Proxy(target, { get: bound }),
      (target) => Object.create(target),
      (target) => Object.fromEntries(METHODS.map((name) => [name, bound(target, name)])),
    ];
    const patched = (target: any) => Object.assign(target, { get: bound(target, "get") });
    const refused = (call: Promise<unknown>) => failure(call, "misuse", /is a wrapper/);
    for (const wrap of [...wrappers, patched]) {
      const [t, snapshot] = [await client.begin(), await client.snapshot()];
      const writers = wrap === patched ? [wrap(t)] : [wrap(t), wrap(client)];
      for (const to of writers) {
        await refused(parcels.put(to, [1], { code: "a" }));
        await refused(parcels.clear(to));
      }
      for (const from of [...writers, wrap(snapshot)]) {
        await refused(parcels.get(from, [1]));
        await refused(parcels.count(from));
        await refused(byCode.get(from, ["a"]));
      }
      await t.commit();
    }
    assert.equal(await idsOf(client.scan() as never), []);
  }));

test("a client whose mocked method has been restored is no wrapper", () =>
  using(":memory:", async ({ client }) => {
    const { parcels } = releases();
    const spy = mock.method(client, "put");
    await failure(parcels.count(client), "misuse", /method put has been replaced: restore it/);
    spy.mock.restore();
    assert.is(await parcels.count(client), 0);
  }));

test("the internal interface names a release that is not older than the package", () => {
  const { version } = createRequire(import.meta.url)("../../../../package.json");
  const release = INTERNALS.description!.split("/")[1]!;
  assert.ok(`${release}.999`.localeCompare(version, "en", { numeric: true }) > 0);
});

test("a build or a drop in a shared database fails under a stopped clock, and can be repeated", () =>
  using(
    scratch(),
    async ({ client }) => {
      const { older, parcels } = releases();
      const { byDepot } = parcels.indexes;
      await older.put(client, [1], { code: "a", depot: "x" });
      const realNow = Date.now;
      const nowMs = realNow();
      Date.now = () => nowMs;
      try {
        const stopped = /byDepot .* clock has advanced .* stopped Date.now/;
        await failure(byDepot.build(client, { timeoutMs: 2000 }), "timeout", stopped);
        await failure(byDepot.drop(client, { timeoutMs: 2000 }), "timeout", stopped);
      } finally {
        Date.now = realNow;
      }
      await byDepot.build(client);
      assert.equal(await idsOf(byDepot.scan(client)), [1]);
    },
    { shared: true },
  ));

test("a build with a short timeout waits for an oracle that is ahead of a running clock", () =>
  using(
    scratch(),
    async ({ client }) => {
      const { older, parcels } = releases();
      const realNow = Date.now;
      Date.now = () => realNow() + 1500;
      try {
        await older.put(client, [1], { code: "a", depot: "x" });
      } finally {
        Date.now = realNow;
      }
      assert.is((await parcels.indexes.byDepot.build(client, { timeoutMs: 1000 })).added, 1);
    },
    { shared: true },
  ));

test("a read from before a build or a drop does not bring the old definition back", () =>
  using(":memory:", async ({ client }) => {
    const { older, parcels } = releases();
    const { byCode, byDepot } = parcels.indexes;
    const realNow = Date.now;
    const nowMs = realNow();
    Date.now = () => nowMs;
    try {
      await older.put(client, [1], { code: "a", depot: "x" });
      const early = await client.begin();
      await byDepot.build(client);
      await byCode.get(early, ["a"]);
      await parcels.put(client, [2], { code: "b", depot: "x" });
      await failure(older.put(client, [3], { code: "c", depot: "x" }), "refused", /lacks/);
      assert.equal(await idsOf(byDepot.scan(client)), [1, 2]);

      const ready = await client.snapshot();
      await older.dropIndex(client, "byCode");
      assert.equal(await idsOf(byCode.scan(ready)), [1, 2]);
      await failure(byCode.page(client), "refused", /not ready/);
    } finally {
      Date.now = realNow;
    }
  }));

test("a collection from another copy of the package creates its definition, and builds", () =>
  using(":memory:", async ({ client }) => {
    const bundle = new URL("../../../bundle/client.js", import.meta.url);
    const { codecs, collection } = (await import(bundle.href)) as typeof Client;
    const words = collection("words", {
      key: ["integer"],
      value: codecs.text,
      indexes: {
        byLetter: { key: ["string"], ofEach: (word) => word.split("").map((one) => [one]) },
      },
    });
    await client.transaction((t) => Promise.all([words.put(t, [1], "ab"), words.put(t, [2], "b")]));
    assert.equal(await words.indexes.byLetter.build(client), { records: 2, added: 0, removed: 0 });
    assert.equal(await idsOf(words.indexes.byLetter.scan(client)), [1, 1, 2]);
  }));

test("one declaration serves databases with different indexes", () =>
  using(":memory:", (one) =>
    using(":memory:", async (other) => {
      const { older, parcels } = releases();
      await parcels.put(one.client, [1], { code: "a", depot: "x" });
      await older.put(other.client, [1], { code: "a", depot: "x" });
      assert.equal(await idsOf(parcels.indexes.byDepot.scan(one.client)), [1]);
      await failure(parcels.indexes.byDepot.page(other.client), "refused", /not ready/);
      await failure(older.delete(one.client, [1]), "refused", /lacks/);
    }),
  ));

test("a backup of a collection has its indexes, in the documented format", async () => {
  const { parcels, prefix } = releases();
  const [files, target] = [join(scratch(), "backup"), scratch()];
  await using(scratch(), async ({ client, backup }) => {
    await client.put("other", "");
    await parcels.put(client, [1], { code: "a", depot: "x" });
    await backup(files, { prefix: parcels });
  });
  await restore(files, target);
  await using(target, async ({ client }) => {
    const pairs = [];
    for await (const { key, value } of client.scan())
      pairs.push(
        [key, value].map((bytes) =>
          Buffer.from(bytes)
            .toString("latin1")
            .replaceAll(/\d{15,}/g, "ID")
            .replaceAll(/(?<="functions":\[")[0-9a-z]{1,11}/g, "DIGEST"),
        ),
      );
    const rest = '"state":"ready","id":"ID","version":1,"minVersion":1,"functions":["DIGEST"]';
    const indexes = `{"name":"byCode","key":["string"],"unique":true,${rest}},{"name":"byDepot","key":["string"],"unique":false,${rest}}`;
    assert.equal(pairs, [
      [`\x02${prefix}\0\x15\x01`, 'rutile/v1 {"code":"a","depot":"x"}'],
      [`\x02${prefix}\0\xfe`, `{"format":1,"indexes":[${indexes}]}`],
      [`\x02${prefix}\0\xfe\x02byCode\0\x02a\0`, "\x15\x01"],
      [`\x02${prefix}\0\xfe\x02byDepot\0\x02x\0\x15\x01`, "\x15\x01"],
    ]);
    assert.equal(await idsOf(parcels.indexes.byDepot.scan(client)), [1]);
    assert.equal(await parcels.indexes.byCode.check(client), EXACT);
  });
});

test.run();
