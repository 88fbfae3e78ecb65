/** A promotion never makes the quorum of a region depend on a store that is known to be lost. */
import * as assert from "uvu/assert";
import type { RegionInfo } from "../../../engine/placement/catalog/registry.ts";
import type { StoreHealth } from "../../../engine/placement/schedule/cluster/health.ts";
import { dispatch } from "../../../engine/placement/schedule/dispatch.ts";
import type { Peer } from "../../../engine/protocol/gen/metapb.ts";
import { suite } from "../../harness.ts";
import { contextOf, nextStep, stepOf, type StoreShape } from "../../rig/placement/checker-kit.ts";
import { learner, reportOf, voter } from "../../rig/placement/region-kit.ts";

const test = suite("placement/promotions");

const stores = (...healths: readonly StoreHealth[]): readonly StoreShape[] =>
  healths.map((health) => ({ health }));
const region = (...peers: readonly Peer[]): RegionInfo => reportOf({ id: 1, peers });

test("a sole voter gets all ready learners as voters at once, and waits for no pending one", () => {
  const info = region(voter(10, 1), learner(11, 2), learner(12, 3));
  const views = stores("up", "up", "up");
  assert.equal(nextStep(info, views, 3), { type: "joint", voters: [1, 2, 3] });
  for (const [pending, ready] of [info.region.peers.slice(1), info.region.peers.slice(1).reverse()])
    assert.equal(nextStep({ ...info, pendingPeers: [pending!] }, views, 3), {
      type: "promote",
      peer: ready,
    });
});

test("an order to promote is not repeated once its peer or its store is lost", () => {
  const lost = learner(11, 2);
  for (const others of [[], [learner(12, 3)]]) {
    for (const isStoreLost of [false, true]) {
      const info = region(voter(10, 1), lost, ...others);
      const before = contextOf(stores("up", "up", "up"), 3);
      const order = dispatch(before, info, () => 99);
      assert.is(
        dispatch(before, info, () => 99),
        order,
      );
      const after = {
        ...contextOf(stores("up", isStoreLost ? "disconnected" : "up", "up"), 3),
        scheduling: { ...before.scheduling, view: undefined },
      };
      const downPeers = isStoreLost ? [] : [{ peer: lost, downSeconds: 60 }];
      const next = stepOf(
        info,
        dispatch(after, { ...info, downPeers }, () => 99),
      );
      assert.not.equal(next, stepOf(info, order));
    }
  }
});

test.run();
