/** What `build` and `check` cost, counted in commits, fetched records and computed entries. */
import * as assert from "uvu/assert";
import { ClientError, codecs, collection } from "../../../client/index.ts";
import { Snapshot } from "../../../client/core/reads/snapshot.ts";
import { suite } from "../../harness.ts";
import { EXACT, failure, observed, releases } from "../../rig/client/collection-support.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";

const test = suite("client: builds and checks of an index");
const cluster = new SimulatedCluster("collection-builds", 1);

test("sorted runs keep expiry, take few commits, and find duplicates in and across them", () =>
  cluster.run(async (_, given) => {
    const { ports, seen } = observed(given);
    const client = cluster.clientOf(ports);
    const { plain, parcels } = releases();
    const { byCode, byDepot } = parcels.indexes;
    const codeOf = (id: number): string =>
      `c${id === 5 || id === 1100 ? id - 1 : id === 1400 ? 0 : id}`;
    await client.transaction(async (t) => {
      for (let id = 0; id < 1500; id++)
        await plain.put(
          t,
          [id],
          { code: codeOf(id), depot: `${id % 7}` },
          id === 9 ? { expireInMs: 600_000 } : {},
        );
    });
    seen.calls.length = 0;
    assert.equal(await byDepot.build(client), { records: 1500, added: 1500, removed: 0 });
    const sizes = seen.calls.flatMap(({ method, request }) =>
      method === "KvPrewrite" ? [request.mutations.length] : [],
    );
    // Three runs, whose second needs two commits, and three changes of the definition.
    assert.is(sizes.length, 7);
    // A commit has at most 512 entries and the build's position.
    assert.ok(Math.max(...sizes) <= 513, sizes.join());
    await failure(byCode.build(client), "exists", /Duplicates in all: 3/);
    for (const id of [5, 1100, 1400]) await parcels.delete(client, [id]);
    await byCode.build(client);
    for (const index of [byCode, byDepot]) assert.equal(await index.check(client), EXACT);
  }));

test("a record that is deleted after a sorted run has read it gets no entry", () =>
  cluster.run(async (client, given) => {
    const { plain, parcels } = releases();
    for (const id of [1, 2]) await plain.put(client, [id], { code: `c${id}`, depot: "x" });
    let isDeleted = false;
    const tikv: typeof given.transport.tikv = async (address, call, options) => {
      const answer = await given.transport.tikv(address, call, options);
      if (
        call.method !== "KvScan" ||
        call.request.keyOnly ||
        call.request.startKey.includes("byDepot") ||
        isDeleted
      )
        return answer;
      isDeleted = true;
      await parcels.delete(client, [2]);
      return answer;
    };
    const { byDepot } = parcels.indexes;
    await byDepot.build(cluster.clientOf({ ...given, transport: { ...given.transport, tikv } }));
    assert.equal([isDeleted, await byDepot.count(client)], [true, 1]);
  }));

test("a check and a repair compute the entries of a record a few times, however many it has", () =>
  cluster.run(async (client) => {
    const words = Array.from({ length: 200 }, (_, i) => i);
    let computed = 0;
    const declare = (offset: number) => {
      const ofEach = () => ((computed += 1), words.map((word) => [word + offset] as const));
      return collection("words", {
        key: ["integer"],
        value: codecs.json(),
        indexes: { byWord: { key: ["integer"], ofEach } },
      });
    };
    for (let id = 0; id < 20; id++) await declare(0).put(client, [id], {});
    const { byWord } = declare(150).indexes;
    computed = 0;
    assert.equal(await byWord.check(client), { missing: 3000, stale: 3000, duplicates: 0 });
    assert.ok(computed <= 3 * 20, `a check has computed ${computed} records`);
    assert.equal(await byWord.build(client), { records: 20, added: 3000, removed: 3000 });
    assert.ok(computed <= 12 * 20, `a check and a repair have computed ${computed} records`);
  }));

test("a check whose snapshot expires goes on with new ones", () =>
  cluster.run(async (client) => {
    const { parcels, bypass } = releases();
    for (const id of [1, 2]) await parcels.put(client, [id], { code: `c${id}` });
    await bypass.put(client, [2], { code: "other" });
    const page = Reflect.get(Snapshot.prototype, "page");
    // Both passes of the survey scan twice.
    for (const failing of [1, 2, 3, 4]) {
      let scans = 0;
      Snapshot.prototype.page = function (...given) {
        if (++scans !== failing) return page.apply(this, given);
        return Promise.reject(new ClientError("expired", "below the safe point"));
      };
      const found = await parcels.indexes.byCode
        .check(client)
        .finally(() => (Snapshot.prototype.page = page));
      assert.equal(found, { ...EXACT, missing: 1, stale: 1 });
    }
  }));

test("after the first batch, a build asks for no more large records than a batch holds", () =>
  cluster.run(async (client, given) => {
    const { plain, parcels } = releases();
    const { ports, seen } = observed(given);
    for (let id = 0; id < 9; id++) await plain.put(client, [id], { code: "x".repeat(400_000) });
    await parcels.indexes.byDepot.build(cluster.clientOf(ports));
    const limits = seen.calls.flatMap(({ method, request }) =>
      method === "KvScan" && !request.keyOnly ? request.limit : [],
    );
    assert.equal(limits.slice(-2), [3, 3]);
  }));

test.run();
