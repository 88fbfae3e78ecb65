/** The client's cache of regions, against a list of the regions that nothing has replaced. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { EMPTY_KEY, Key } from "../../../engine/base/bytes.ts";
import { RegionCache } from "../../../client/core/routing/regions.ts";
import { suite } from "../../harness.ts";
import { regionOf } from "../../rig/client/scripted.ts";

const test = suite("client: region cache");

/** The first is the start of the key space, and the last its end. */
const BORDERS = ["", "a", "b", "c", "d", ""].map((border) => Key(border));

test("the first region does not evict the last", () => {
  const cache = new RegionCache();
  cache.put({ region: regionOf(1, 2, Key("m"), EMPTY_KEY), leader: undefined });
  cache.put({ region: regionOf(2, 2, EMPTY_KEY, Key("m")), leader: undefined });
  assert.equal([cache.get(Key("a"))?.region.id, cache.get(Key("z"))?.region.id], [2, 1]);
});

test("a region replaces exactly the regions that it overlaps", async () => {
  const last = BORDERS.length - 1;
  const span = fc.nat(last - 1).chain((from) => {
    return fc.record({ from: fc.constant(from), to: fc.integer({ min: from + 1, max: last }) });
  });
  await fc.assert(
    fc.property(fc.array(span), (spans) => {
      const cache = new RegionCache();
      let kept: { id: number; from: number; to: number }[] = [];
      for (const [id, { from, to }] of spans.entries()) {
        cache.put({ region: regionOf(id, 1, BORDERS[from]!, BORDERS[to]!), leader: undefined });
        kept = [...kept.filter((one) => one.to <= from || one.from >= to), { id, from, to }];
        for (const [at, key] of BORDERS.slice(0, last).entries()) {
          const expected = kept.find((one) => one.from <= at && at < one.to);
          assert.is(cache.get(key)?.region.id, expected?.id);
        }
      }
    }),
  );
});

test.run();
