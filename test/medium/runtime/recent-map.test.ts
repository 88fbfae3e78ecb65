import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { RecentMap } from "../../../runtime/recent-map.ts";
import { suite } from "../../harness.ts";

const test = suite("runtime/recent map");

test("it agrees with a Map, also for entries that outlast the ring and for ids above 2^32", async () => {
  const step = fc.record({ adds: fc.boolean(), distance: fc.integer({ min: 1, max: 9 }) });
  await fc.assert(
    fc.property(fc.constantFrom(0, 2 ** 32 - 9, 2 ** 50), fc.array(step), (first, steps) => {
      const map = new RecentMap<object>(4);
      const model = new Map<number, object>();
      let last = first;
      for (const { adds, distance } of steps) {
        if (adds) {
          last += distance;
          model.set(last, { id: last });
          map.add(last, model.get(last)!);
        } else {
          const id = last + 1 - distance;
          assert.is(map.get(id), model.get(id));
          assert.is(map.take(id), model.get(id));
          model.delete(id);
        }
        assert.equal([map.size, map.entries()], [model.size, [...model]]);
      }
    }),
  );
});

test.run();
