import * as assert from "uvu/assert";
import type { Model } from "../../rig/placement/model.ts";
import { isHot } from "../../../engine/placement/schedule/hot-cache.ts";
import { loadSplits } from "../../../engine/placement/schedule/schedulers/load-splits.ts";
import { PeerStat, StoreStats } from "../../../engine/protocol/gen/pdpb.ts";
import { DEFAULT_LOAD } from "../../../engine/store/defaults.ts";
import { suite } from "../../harness.ts";
import { modelOf } from "../../rig/placement/zoned-model.ts";

const test = suite("placement/load-splits");

/** Each region has the same writes. A store with `leastLeaders` is saturated. */
function reportWrites(model: Model, leastLeaders = 2, otherPercent = 10): void {
  for (const store of model.stores) {
    store.stats = () => {
      const led = model.regions.filter(({ leader }) => leader.storeId === store.id);
      const isSaturated = led.length >= leastLeaders;
      return {
        interval: { startTimestamp: 0, endTimestamp: 3 },
        isSaturated,
        utilizationPercent: isSaturated ? 100 : otherPercent,
        peerStats: led.map(({ region }) =>
          PeerStat.make({ regionId: region.id, writtenKeys: 1e4 }),
        ),
      };
    };
  }
}

test("written regions end with one leader on each store, and may merge when the load has gone", () => {
  const model = modelOf(12, 12);
  reportWrites(model);
  model.settle(20_000, 180_000);
  assert.equal(new Set(model.loads().leaders), new Set([1]));
  assert.ok(Math.max(...model.loads().peers) <= 4);
  const hotCount = (): number =>
    model.regions.filter(({ region }) => isHot(model.member.context, region.id)).length;
  assert.is(hotCount(), 12);
  for (const store of model.stores) store.stats = () => ({});
  model.run(15_000);
  assert.is(hotCount(), 0);
});

test("a saturated store is offered one part for each store that could lead it", () => {
  const partsWith = (change: (model: Model) => void): readonly number[] => {
    const model = modelOf(6, 1);
    reportWrites(model, 1);
    change(model);
    model.run(15_000);
    const stats = StoreStats.make({ storeId: 1, ...model.stores[0]!.stats?.() });
    return loadSplits(model.member.context, stats).map(({ parts }) => parts);
  };
  const evict = (model: Model, stores: readonly number[]): void => {
    for (const store of stores) model.member.change({ type: "evict_leader", store, evict: true });
  };
  const halt = { type: "set_settings", settings: { "halt-scheduling": true } } as const;
  assert.equal(
    partsWith(() => undefined),
    [6],
  );
  assert.equal(
    partsWith((model) => evict(model, [5, 6])),
    [4],
  );
  assert.equal(
    partsWith((model) => evict(model, [2, 3, 4, 5, 6])),
    [],
  );
  assert.equal(
    partsWith((model) => model.member.change(halt)),
    [],
  );
  const occupyCores = (model: Model): void => {
    for (const store of model.stores) {
      const { stats } = store;
      store.stats = () => ({ ...stats(), lacksIdleCore: true });
    }
  };
  assert.equal(partsWith(occupyCores), []);
  // No store is saturated, or all are.
  for (const least of [2, 0])
    assert.equal(
      partsWith((model) => reportWrites(model, least)),
      [],
    );
});

test("stores that join saturated ones cause splits, before and after followers move to them", () => {
  const model = modelOf(3, 3);
  reportWrites(model, 1);
  model.settle(20_000, 180_000);
  const paying = (): readonly number[] =>
    model.stores
      .map(({ id, stats }) => StoreStats.make({ storeId: id, ...stats?.() }))
      .flatMap((stats) => loadSplits(model.member.context, stats))
      .filter(({ gain }) => gain >= DEFAULT_LOAD.minGain)
      .map(({ parts }) => parts);
  assert.equal(paying(), []);
  for (const zone of ["0", "1", "2"]) model.addStore({ zone });
  // Small batches keep followers busy.
  reportWrites(model, 1, 70);
  model.run(9000);
  assert.equal(model.loads().peers, [3, 3, 3, 0, 0, 0]);
  assert.equal(paying(), [2, 2, 2]);
  model.settle(20_000, 180_000);
  assert.ok(Math.min(...model.loads().peers) > 0);
  assert.equal(paying(), [2, 2, 2]);
});

test.run();
