/** What must be so in the end, and what a look at it finds where it is not. */
import * as assert from "uvu/assert";
import type { LogIndex } from "../../../engine/base/ids.ts";
import * as idMap from "../../../engine/base/id-map.ts";
import type { PlacementState } from "../../../engine/placement/index.ts";
import {
  type Peer,
  PeerRole,
  type Region,
  StoreState,
} from "../../../engine/protocol/gen/metapb.ts";
import { withReplica } from "../../../engine/region/replica.ts";
import { compareAll } from "../../../sim/checkers/convergence.ts";
import { misplaced } from "../../../sim/checkers/placement.ts";
import type { StoreMachine, World } from "../../../sim/kernel/world.ts";
import { suite } from "../../harness.ts";
import { running, THREE, violation } from "../../rig/sim/running.ts";
import { replicasOf } from "../../../sim/cluster/replicas.ts";

const test = suite("sim/convergence");

/** The region that a leading member of the placement driver knows, and that member. */
function known(world: World): { readonly region: Region; readonly driver: PlacementState } {
  const driver = world.members.find(({ state }) => state?.leadership !== undefined)?.state;
  const region = world.stores.flatMap((store) => replicasOf(store))[0]?.region;
  if (driver === undefined || region === undefined) throw new Error("there are both");
  return { region, driver };
}

test("a region has as many voters as are wanted, on stores that stay", async () => {
  const world = await running();
  const { region, driver } = known(world);
  const { peers } = region;
  const told = (some: readonly Peer[], state = driver): string | undefined =>
    misplaced(world, { ...region, peers: [...some] }, state);
  assert.is(told(peers), undefined);
  assert.is(told(peers.slice(1)), "2 of its voters will stay, and 3 could");
  const [first, ...others] = peers as [Peer, ...Peer[]];
  const learner = { ...first, role: PeerRole.Learner };
  assert.is(told([learner, ...others]), "it has a learner that does not become a voter");
  const wanting = (maxPeerCount: number): PlacementState => ({
    ...driver,
    catalog: { ...driver.catalog, maxPeerCount },
  });
  assert.is(told(peers, wanting(1)), "it has 3 voters, and should have 1");
  assert.is(told(peers, wanting(5)), undefined, "there are no more stores");
  const stores = driver.catalog.stores.map((store) =>
    store.id === first.storeId ? { ...store, state: StoreState.Offline } : store,
  );
  const drained = { ...driver, catalog: { ...driver.catalog, stores } };
  assert.is(told(peers, drained), undefined, "nobody can take the place of the drained one");
  assert.is(told([first], drained), "0 of its voters will stay, and 2 could");
});

test("replicas are in as many racks as there are", async () => {
  const cluster = { stores: [4], members: [3], replicas: [3] };
  const world = await running({ ...THREE, cluster, extreme: ["spreadsReplicas"] });
  const { region, driver } = known(world);
  const on = (...places: readonly number[]): Region => ({
    ...region,
    peers: places.map((place) => ({
      ...(region.peers[0] as Peer),
      storeId: (world.stores[place] as StoreMachine).id,
    })),
  });
  assert.ok(world.knobs.spreadsReplicas);
  assert.is(misplaced(world, on(0, 1, 2), driver), undefined);
  assert.is(misplaced(world, on(0, 1, 3), driver), "it is in 2 racks, and could be in 3");
});

test("replicas are compared although the first one lags behind", async () => {
  const world = await running();
  const [first, , third] = world.stores as [StoreMachine, StoreMachine, StoreMachine];
  const change = (machine: StoreMachine, applied: number, startKey?: string): void => {
    const { state } = machine;
    if (state === undefined) throw new Error("the store is up");
    let { byId } = state.replicas;
    for (const replica of idMap.values(byId)) {
      const region = startKey === undefined ? replica.region : { ...replica.region, startKey };
      const other = withReplica(replica, { applied: applied as LogIndex, region } as never);
      byId = idMap.set(byId, replica.region.id, other);
    }
    machine.state = { ...state, replicas: { ...state.replicas, byId } };
  };
  for (const machine of world.stores) change(machine, 1000);
  change(first, 900);
  change(third, 1000, "x");
  compareAll(world);
  assert.match(violation(world), /at index 1000 differs on store 2 and store 3 in the range/);
});

test.run();
