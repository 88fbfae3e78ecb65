/** What the writes of a collection read, compute and commit. */
import { setImmediate } from "node:timers/promises";
import * as assert from "uvu/assert";
import { z } from "zod";
import { codecs, collection } from "../../../client/index.ts";
import { SubspaceValues } from "../../../client/typed/subspace-values.ts";
import type { Key } from "../../../engine/base/bytes.ts";
import { garbageCollector } from "../../../runtime/jobs/buffer-gc.ts";
import { suite } from "../../harness.ts";
import { EXACT, idsOf, MODES, observed, releases } from "../../rig/client/collection-support.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";

const test = suite("client: costs of a collection's writes");
const cluster = new SimulatedCluster("collection-write-costs", 1);

test("a locked update writes no unchanged entry, and reads those that its snapshot lacks", () =>
  cluster.run(async (other, given) => {
    const { parcels } = releases();
    const { byCode, byDepot } = parcels.indexes;
    const { ports, seen } = observed(given);
    await parcels.put(other, [1], { code: "a", depot: "x" });
    const t = await cluster.clientOf(ports).begin({ pessimistic: true, isolation: "snapshot" });
    await parcels.put(other, [1], { code: "b", depot: "y" });
    await parcels.put(t, [1], (await parcels.getForUpdate(t, [1]))!);
    assert.equal((await byCode.get(t, ["b"]))?.key, [1]);
    assert.is(await byCode.get(t, ["a"]), undefined);
    assert.equal(await idsOf(byDepot.scan(t)), [1]);
    const counts = () =>
      Promise.all(["x", "y", "z"].map((depot) => byDepot.count(t, { prefix: [depot] })));
    assert.equal(await counts(), [0, 1, 0]);
    await parcels.put(t, [1], { code: "b", depot: "z" });
    assert.equal(await counts(), [0, 0, 1]);
    await t.commit();
    const written = seen.calls.flatMap((call) =>
      call.method === "KvPrewrite" ? call.request.mutations : [],
    );
    assert.is(written.length, 3, "the record, and its old and new entries by depot");
    for (const index of [byCode, byDepot]) assert.equal(await index.check(other), EXACT);
  }));

test("concurrent writes compute the entries of each record once", () =>
  cluster.run(async (client) => {
    let calls = 0;
    const of = (code: string) => ((calls += 1), [code] as const);
    const codes = collection("codes", {
      key: ["integer"],
      value: codecs.text,
      indexes: { byCode: { key: ["string"], of, unique: true } },
    });
    const ids = Array.from({ length: 20 }, (_, id) => id);
    for (const id of ids) await codes.put(client, [id], `${id}`);
    for (const [i, mode] of MODES.entries()) {
      calls = 0;
      await client.transaction(
        (t) => Promise.all(ids.map((id) => codes.put(t, [id], `${id}/${i}`))),
        mode,
      );
      assert.is(calls, 2 * ids.length, "the old and the new value");
    }
  }));

test("a put decodes the old record again only if that has unknown fields, which it keeps", () =>
  cluster.run(async (client) => {
    let [runs, computed] = [0, 0];
    const known = z.object({ code: z.string().refine(() => ++runs > 0) });
    const key = ["integer"] as const;
    const of = ({ code }: { code: string }) => ((computed += 1), [code] as const);
    const indexes = { byCode: { key: ["string"], of, unique: true } } as const;
    const older = collection("notes", { key, value: known, indexes });
    const value = known.extend({ note: z.string().optional() });
    const newer = collection("notes", { key, value, indexes });
    await newer.put(client, [0], { code: "noted", note: "kept" });
    for (const id of [1, 2]) await older.put(client, [id], { code: `${id}` });
    let version = 0;
    for (const mode of MODES) {
      const update = (ids: readonly number[]): Promise<unknown> =>
        client.transaction(
          (t) => Promise.all(ids.map((id) => older.put(t, [id], { code: `${id}/${++version}` }))),
          mode,
        );
      for (const ids of [[1], [1, 2]]) {
        [runs, computed] = [0, 0];
        await update(ids);
        assert.is(runs, ids.length + computed, "each given value, and each record for its entry");
        await update([...ids.slice(1), 0]);
        assert.equal(await newer.get(client, [0]), { code: `0/${version}`, note: "kept" });
      }
    }
  }));

test("a waiting write holds neither the program's value nor the call of its codec", async () => {
  const prefix = "p" as Key;
  const values = new SubspaceValues(z.object({ id: z.int() }), undefined, undefined);
  // The call refers to the value.
  const given = new WeakRef({ id: 1 });
  const { bytes, complete } = values.encode(prefix, given.deref()!, undefined);
  await setImmediate();
  garbageCollector()();
  assert.is(given.deref(), undefined);
  assert.is(complete!(undefined, {}), bytes);
});

test("the first insert of a connection samples all indexes in two round trips", () =>
  cluster.run(async (writer, given) => {
    const { parcels } = releases();
    const parcelOf = (id: number) => ({ code: `${(id * 7) % 400}`, depot: `${id % 9}` });
    await writer.transaction((t) =>
      Promise.all(Array.from({ length: 400 }, (_, id) => parcels.put(t, [id], parcelOf(id)))),
    );
    const { ports, seen } = observed(given);
    await parcels.insert(cluster.clientOf(ports), [400], { code: "new" });
    // The others are for the definition, the unique value and the commit.
    assert.is(seen.roundTrips, 2 + 3);
  }));

test.run();
