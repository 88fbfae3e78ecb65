import * as fc from "fast-check";
import * as assert from "uvu/assert";
import * as idMap from "../../../engine/base/id-map.ts";
import { suite } from "../../harness.ts";

const test = suite("base/id-map");

const anyRun = fc.record({
  isRemoval: fc.boolean(),
  from: fc.nat(3000),
  count: fc.nat(3000),
  stride: fc.constantFrom(1, 7, 2999),
});

test("every version of a map keeps the entries of a Map, in order of id", async () => {
  await fc.assert(
    fc.property(fc.array(anyRun), fc.constantFrom(0, 2 ** 40), (runs, base) => {
      let map = idMap.empty<number>();
      const model = new Map<number, number>();
      const versions = runs.map(({ isRemoval, from, count, stride }) => {
        const edit = count % 2 === 0 ? idMap.edit(map) : undefined;
        for (let i = 0; i < count; i++) {
          const id = base + ((from + i * stride) % 3000);
          assert.is(edit === undefined ? idMap.get(map, id) : edit.get(id), model.get(id));
          if (edit === undefined) map = isRemoval ? idMap.remove(map, id) : idMap.set(map, id, i);
          else if (isRemoval) edit.remove(id);
          else edit.set(id, i);
          if (isRemoval) model.delete(id);
          else model.set(id, i);
        }
        map = edit?.done() ?? map;
        return { version: map, entries: [...model].sort(([a], [b]) => a - b), from: base + from };
      });
      for (const { version, entries, from } of versions) {
        assert.is(version.size, entries.length);
        assert.equal(
          idMap.values(version),
          entries.map(([, value]) => value),
        );
        assert.equal(
          [...idMap.entries(version, from)],
          entries.filter(([id]) => id >= from),
        );
        assert.is(
          idMap.findId(version, from, (value) => value % 50 === 0),
          entries.find(([id, value]) => id >= from && value % 50 === 0)?.[0],
        );
        const emptied = entries.reduce((rest, [id]) => idMap.remove(rest, id), version);
        assert.equal(emptied, idMap.empty());
      }
    }),
    { numRuns: 30 },
  );
});

test("ids of any size keep their order, and other numbers are absent", async () => {
  const anyId = fc.oneof(fc.nat(70), fc.nat(), fc.maxSafeNat(), fc.constant(2 ** 64));
  await fc.assert(
    fc.property(fc.uniqueArray(anyId), (ids) => {
      const map = ids.reduce((some, id) => idMap.set(some, id, id), idMap.empty<number>());
      const sorted = ids.toSorted((a, b) => a - b);
      assert.equal(idMap.values(map), sorted);
      assert.equal(
        [...idMap.entries(map)].map(([id]) => id),
        sorted,
      );
      for (const id of ids) assert.is(idMap.get(map, id), id);
      for (const id of [-1, 0.5, NaN, Infinity]) {
        assert.is(idMap.get(map, id), undefined);
        assert.throws(() => idMap.set(map, id, 1), /whole number/);
      }
    }),
  );
});

test.run();
