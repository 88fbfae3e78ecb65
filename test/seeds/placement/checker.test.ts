/** The repairs of a region under one rule. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import type { StoreHealth } from "../../../engine/placement/schedule/cluster/health.ts";
import { isLearner, isVoter } from "../../../engine/placement/catalog/peer.ts";
import type { RegionInfo } from "../../../engine/placement/catalog/registry.ts";
import { checkRegion } from "../../../engine/placement/schedule/checkers/check-region.ts";
import { dispatch } from "../../../engine/placement/schedule/dispatch.ts";
import * as tree from "../../../engine/base/tree.ts";
import { PeerRole } from "../../../engine/protocol/gen/metapb.ts";
import type { Peer } from "../../../engine/protocol/gen/metapb.ts";
import { runningOperator } from "../../../engine/placement/schedule/operators/controller.ts";
import { suite } from "../../harness.ts";
import {
  carriedOut,
  type CheckerStep,
  contextOf,
  nextStep,
  planOf,
  stepOf,
  type StoreShape,
} from "../../rig/placement/checker-kit.ts";
import { key, reportOf, learner, voter } from "../../rig/placement/region-kit.ts";

const test = suite("placement/checker");

const stores = (...healths: readonly StoreHealth[]): readonly StoreShape[] =>
  healths.map((health) => ({ health }));
/** Stores that are up, each at its "zone/host" or "zone", and fuller than the one before. */
const hosted = (...hosts: readonly string[]): readonly StoreShape[] =>
  hosts.map((host, i) => ({ size: i, location: host.split("/") }));
const region = (...peers: readonly Peer[]): RegionInfo => reportOf({ id: 1, peers });

test("a region with too few voters gets a learner on the least loaded store without one", () => {
  const views: readonly StoreShape[] = [{}, { size: 7 }, { size: 5 }, { health: "disconnected" }];
  assert.equal(nextStep(region(voter(10, 1)), views, 3), { type: "add_learner", store: 3 });
});

test("a learner is promoted when it is neither pending nor down", () => {
  const info = region(voter(10, 1), learner(11, 2));
  const views = stores("up", "up", "up");
  assert.equal(nextStep(info, views, 3), { type: "promote", peer: learner(11, 2) });
  assert.is(nextStep({ ...info, pendingPeers: [learner(11, 2)] }, views, 3), undefined);
});

test("a learner on a store that went away is removed rather than waited for", () => {
  const info = { ...region(voter(10, 1), learner(11, 2)), pendingPeers: [learner(11, 2)] };
  const step = nextStep(info, stores("up", "disconnected", "up"), 3);
  assert.equal(step, { type: "remove", peer: learner(11, 2) });
});

test("a learner that alone has the data is promoted, though enough replicas vote", () => {
  const info = region(voter(10, 1), learner(11, 2), learner(12, 3));
  const views = stores("up", "up", "up");
  assert.equal(nextStep(info, views, 1), { type: "remove", peer: learner(11, 2) });
  const lacking = { ...info, pendingPeers: [voter(10, 1), learner(11, 2)] };
  assert.equal(nextStep(lacking, views, 1), { type: "promote", peer: learner(12, 3) });
});

test("a region that fits its rule is left alone", () => {
  const info = region(voter(10, 1), voter(11, 2), voter(12, 3));
  assert.is(nextStep(info, stores("up", "up", "up", "up"), 3), undefined);
  assert.is(nextStep(info, stores("up", "up", "disconnected", "up"), 3), undefined);
});

test("of two voters that must leave, both go at once, so that the quorum never needs the pending one", () => {
  for (const [live, pending] of [
    [voter(11, 2), voter(12, 3)],
    [voter(12, 3), voter(11, 2)],
  ] as const) {
    const info = { ...region(voter(10, 1), live, pending), pendingPeers: [pending] };
    const step = nextStep(info, stores("up", "offline", "offline"), 1);
    assert.equal(step, { type: "joint", voters: [1] });
  }
});

test("a peer on a store being drained is replaced before it is removed", () => {
  const three = region(voter(10, 1), voter(11, 2), voter(12, 3));
  const views = stores("up", "up", "offline", "up");
  assert.equal(nextStep(three, views, 3), { type: "add_learner", store: 4 });
  const four = region(voter(10, 1), voter(11, 2), voter(12, 3), voter(13, 4));
  assert.equal(nextStep(four, views, 3), { type: "remove", peer: voter(12, 3) });
});

test("a leader on a store being drained hands over before its peer is removed", () => {
  const four = region(voter(10, 1), voter(11, 2), voter(12, 3), voter(13, 4));
  const step = nextStep(four, stores("offline", "up", "up", "up"), 3);
  assert.is(step?.type, "transfer_leader");
});

test("no voter is removed where that leaves no live majority", () => {
  const info = region(voter(10, 1), voter(11, 2), voter(12, 3), voter(13, 4));
  const down = [voter(12, 3), voter(13, 4)].map((peer) => ({ peer, downSeconds: 5 }));
  assert.is(
    nextStep({ ...info, downPeers: down }, stores("up", "up", "up", "up"), 1)?.type,
    "remove",
  );
  const worse = [voter(11, 2), ...down.map(({ peer }) => peer)];
  const views = stores("up", "up", "up", "up");
  assert.is(nextStep({ ...info, pendingPeers: worse }, views, 1), undefined);
});

test("a region within a joint configuration is left alone", () => {
  const incoming = { ...voter(11, 2), role: PeerRole.IncomingVoter };
  assert.is(nextStep(region(voter(10, 1), incoming), stores("up", "up", "up"), 3), undefined);
});

test("a new replica goes where it is furthest from the others: another zone, then another host", () => {
  const info = region(voter(10, 1), voter(11, 2));
  const added = (...hosts: string[]): CheckerStep | undefined =>
    nextStep(info, hosted(...hosts), 3);
  const two = ["a/1", "a/2"];
  assert.equal(added(...two, "a/2", "a/3", "b/1"), { type: "add_learner", store: 5 });
  assert.equal(added(...two, "a/2", "a/3"), { type: "add_learner", store: 4 });
  assert.equal(added(...two, "a/2"), { type: "add_learner", store: 3 });
  // A store without labels counts as being in the location of the others.
  assert.equal(added(...two, "/", "a/3"), { type: "add_learner", store: 4 });
});

test("two replicas on one host are separated as soon as there is another host", () => {
  const hosts = ["a", "a", "b"];
  const three = region(voter(10, 1), voter(11, 2), voter(12, 3));
  assert.is(nextStep(three, hosted(...hosts, "b"), 3), undefined);
  const views = hosted(...hosts, "c");
  assert.equal(nextStep(three, views, 3), { type: "add_learner", store: 4 });
  const learning = region(...three.region.peers, learner(13, 4));
  const context = contextOf(views, 3);
  const steps = [three, learning].map((info) =>
    stepOf(
      info,
      dispatch(context, info, () => 13),
    ),
  );
  assert.equal(steps[1], { type: "joint", voters: [1, 3, 4] });
  const four = region(...three.region.peers, voter(13, 4));
  // Store 1 leads, so the other one on its host goes.
  assert.equal(nextStep(four, views, 3), { type: "remove", peer: voter(11, 2) });
  const silent = { ...three, downPeers: [{ peer: voter(12, 3), downSeconds: 9 }] };
  assert.is(nextStep(silent, views, 3), undefined);
});

const THREE = region(voter(10, 1), voter(11, 2), voter(12, 3));
const LEARNING = region(...THREE.region.peers, learner(13, 4));
const FOUR = region(...THREE.region.peers, voter(13, 4));

test("each repair has PD's operator name and priority, and only its own setting stops it", () => {
  const repairs = [
    ["add-rule-peer", "enable-make-up-replica", region(voter(10, 1)), stores("up", "up")],
    [
      "replace-rule-down-peer",
      "enable-remove-down-replica",
      THREE,
      stores("up", "up", "down", "up"),
    ],
    [
      "replace-rule-offline-peer",
      "enable-replace-offline-replica",
      THREE,
      stores("up", "up", "offline", "up"),
    ],
    ["remove-orphan-peer", "enable-remove-extra-replica", FOUR, stores("up", "up", "down", "up")],
    ["move-to-better-location", "enable-location-replacement", THREE, hosted("a", "a", "b", "c")],
    ["fix-peer-role", undefined, LEARNING, stores("up", "up", "down", "up")],
  ] as const;
  for (const [name, own, info, views] of repairs) {
    const { description, kind, priority } = planOf(contextOf(views, 3), info)!;
    const expected = name === "move-to-better-location" ? "medium" : "high";
    assert.equal([description, kind, priority], [name, "replica", expected]);
    for (const setting of repairs.flatMap(([, one]) => one ?? [])) {
      const plan = planOf(contextOf(views, 3, { [setting]: false }), info);
      assert.is(plan?.description, setting === own ? undefined : name, `${name}, ${setting}`);
    }
    for (const settings of [{ "halt-scheduling": true }, { "replica-schedule-limit": 0 }])
      assert.is(planOf(contextOf(views, 3, settings), info), undefined);
  }
});

test("one operator replaces the leader's peer, by a joint change", () => {
  const context = contextOf(stores("offline", "up", "up", "up"), 3, {
    "replica-schedule-limit": 1,
  });
  const steps: string[] = [];
  for (
    let info = THREE, step;
    (step = stepOf(
      info,
      dispatch(context, info, () => 13),
    ));
  ) {
    assert.ok(steps.push(step.type) < 9);
    info = carriedOut(info, step, 13);
  }
  assert.equal(steps, ["add_learner", "transfer_leader", "joint", "remove"]);
  const { totals } = context.scheduling;
  assert.equal([tree.get(totals, key("replace-rule-offline-peer/success")), totals.size], [1, 1]);
});

test("a learner that goes down is removed at once, even at the schedule limit", () => {
  const context = contextOf(stores("up", "up", "down", "up"), 3, { "replica-schedule-limit": 1 });
  const peer = learner(13, 4);
  const waiting = { ...LEARNING, pendingPeers: [peer] };
  for (const info of [THREE, waiting]) dispatch(context, info, () => 13);
  const silent = { ...waiting, downPeers: [{ peer, downSeconds: 9 }] };
  assert.equal(
    dispatch(context, silent, () => 14),
    { type: "remove", peer },
  );
});

test("a step that the patrol has planned is checked against the next heartbeat", () => {
  const context = contextOf(stores("up", "up", "up", "offline"), 3);
  assert.ok(checkRegion(context, FOUR));
  const lagging = { ...FOUR, pendingPeers: [voter(11, 2), voter(12, 3)] };
  assert.is(
    dispatch(context, lagging, () => 14),
    undefined,
  );
  assert.equal(
    dispatch(context, FOUR, () => 14),
    { type: "remove", peer: voter(13, 4) },
  );
});

test("the surplus follower is one that is down, or else pending, or else on the fullest store", () => {
  const views = [{ size: 9 }, { size: 1 }, { size: 5 }, { size: 2 }];
  const pending = { ...FOUR, pendingPeers: [voter(13, 4)] };
  const down = { ...pending, downPeers: [{ peer: voter(11, 2), downSeconds: 9 }] };
  assert.equal(nextStep(FOUR, views, 3), { type: "remove", peer: voter(12, 3) });
  assert.equal(nextStep(pending, views, 3), { type: "remove", peer: voter(13, 4) });
  assert.equal(nextStep(down, views, 3), { type: "remove", peer: voter(11, 2) });
});

test("of two peers that must leave, a live one stays until the rule has all its voters", () => {
  const views = stores("offline", "up", "offline", "up", "up");
  assert.equal(nextStep(FOUR, views, 3), { type: "add_learner", store: 5 });
});

test("a peer that must leave stays, and keeps leading, while no store can replace it", () => {
  assert.is(nextStep(THREE, stores("offline", "up", "up"), 3), undefined);
});

test("a leader that must leave hands over even if all other stores refuse leaders", () => {
  const others = [3, 1, 2].map((size) => ({ size, isFull: true }));
  const step = nextStep(FOUR, [{ health: "offline" }, ...others], 3);
  assert.equal(step, { type: "transfer_leader", peer: voter(12, 3) });
});

test("a pending voter on a full store leaves after its replacement, and a learner before it", () => {
  const views = [{}, {}, { isFull: true }, {}];
  const pendingPeers = [voter(12, 3)];
  assert.equal(nextStep({ ...THREE, pendingPeers }, views, 3), { type: "add_learner", store: 4 });
  assert.is(nextStep({ ...LEARNING, pendingPeers }, views, 3)?.type, "joint");
  assert.equal(nextStep({ ...FOUR, pendingPeers }, views, 3), {
    type: "remove",
    peer: voter(12, 3),
  });
  const peer = learner(12, 3);
  const blocked = { ...region(voter(10, 1), voter(11, 2), peer), pendingPeers: [peer] };
  assert.equal(nextStep(blocked, views, 3), { type: "remove", peer });
  assert.is(nextStep(blocked, views.slice(0, 3), 3), undefined);
});

test("of two voters on one node, the follower is replaced", () => {
  const views = [{ node: "n" }, { node: "n" }, { size: 9 }, {}];
  const leader = voter(11, 2);
  assert.equal(nextStep({ ...THREE, leader }, views, 3), { type: "add_learner", store: 4 });
  assert.equal(nextStep({ ...FOUR, leader }, views, 3), { type: "remove", peer: voter(10, 1) });
});

test("a learner is not promoted on the node of a surplus voter, unless that one must leave", () => {
  const at = (zone: string, node: string): StoreShape => ({ location: [zone], node });
  const views = [at("a", "m"), at("a", "n"), at("a", "o"), at("b", "p"), at("b", "p")];
  const peer = learner(14, 5);
  const info = { ...region(...FOUR.region.peers, peer), pendingPeers: [voter(13, 4)] };
  assert.equal(nextStep(info, views, 3), { type: "remove", peer });
  const leaving = views.with(3, { ...views[3], health: "offline" });
  assert.equal(nextStep(info, leaving, 4), { type: "joint", voters: [1, 2, 3, 5] });
});

test("a voter on a full store is replaced although the rule cannot get all its voters", () => {
  const full: StoreShape = { node: "m", isFull: true, health: "disconnected" };
  const views = [{ node: "n" }, { node: "n" }, full, { node: "m" }];
  let info: RegionInfo = { ...THREE, pendingPeers: [voter(12, 3)] };
  const steps: string[] = [];
  for (let step; steps.length < 9 && (step = nextStep(info, views, 3));) {
    steps.push(step.type);
    info = carriedOut(info, step, 13);
  }
  assert.equal(steps, ["add_learner", "joint", "remove"]);
  assert.ok(info.region.peers.some(({ storeId }) => storeId === 4));
});

test("a region that lacks replicas gets a voter in the zone of one that cannot catch up", () => {
  const views = hosted("a", "b", "c", "c").with(2, { location: ["c"], isFull: true });
  const info = { ...THREE, pendingPeers: [voter(12, 3)] };
  for (const maxReplicas of [3, 5]) {
    const step = nextStep(info, views, maxReplicas, { "isolation-level": "zone" });
    assert.equal(step, { type: "add_learner", store: 4 });
  }
});

test("repairs end if stores are full or share nodes or zones", async () => {
  const anyStore = fc.record({
    health: fc.constantFrom<StoreHealth>("up", "up", "up", "disconnected", "down", "offline"),
    isFull: fc.boolean(),
    node: fc.constantFrom("", "", "m", "n"),
  });
  const [free, full] = [false, true].map((isFull) => ({
    health: "up" as StoreHealth,
    isFull,
    node: "",
  }));
  const property = fc.property(
    fc.array(anyStore, { minLength: 2, maxLength: 6 }),
    fc.integer({ min: 2, max: 5 }),
    fc.constantFrom(2, 3, 5),
    fc.option(fc.array(fc.constantFrom("a", "b", "c", "d", "e"), { minLength: 7, maxLength: 7 }), {
      freq: 2,
    }),
    fc.constantFrom("", "zone"),
    (others, voters, maxReplicas, zones, level) => {
      const views = [free!, ...others].map((one, i) => ({ ...one, location: [zones?.[i] ?? ""] }));
      const present = views.slice(0, voters);
      fc.pre(
        2 * present.filter((one) => !one.isFull && one.health === "up").length > present.length,
      );
      let info = region(...present.map((_, i) => voter(10 + i, i + 1)));
      for (let steps = 0; ; steps++) {
        assert.ok(steps < 30, "the steps end");
        const pendingPeers = info.region.peers.filter(({ storeId }) => views[storeId - 1]!.isFull);
        const schedule = { "isolation-level": level };
        const step = nextStep({ ...info, pendingPeers }, views, maxReplicas, schedule);
        if (step === undefined) break;
        info = carriedOut(info, step, 100 + steps);
      }
    },
  );
  const examples: any = [
    [[free, free, full, full, free], 5, 5, null, ""],
    [[free, full, free, full, free], 4, 5, ["a", "b", "c", "d", "e", "c"], "zone"],
  ];
  await fc.assert(property, { examples, numRuns: 2000 });
});

test("a leader is replaced although the other voter's store does not reach PD", () => {
  const info = region(voter(10, 1), voter(11, 2), learner(12, 3));
  const views = stores("offline", "disconnected", "up");
  assert.equal(nextStep(info, views, 2), { type: "joint", voters: [2, 3] });
});

test("an only voter on a down store stays while the region gets its second one", () => {
  const context = contextOf(stores("down", "up"), 3);
  assert.ok(checkRegion(context, region(voter(10, 1))));
  assert.equal(runningOperator(context, 1)!.plan.steps.at(-1), { type: "promote", store: 2 });
});

test("repairs end for any stores, and satisfy the rule if enough stores are up", async () => {
  const anyHealth = fc.constantFrom("up", "up", "up", "disconnected", "down", "offline");
  const property = fc.property(
    fc.array(anyHealth, { minLength: 1, maxLength: 6 }),
    fc.integer({ min: 1, max: 5 }),
    fc.integer({ min: 1, max: 3 }),
    fc.array(fc.constantFrom("a", "b", "c", ""), { minLength: 6, maxLength: 6 }),
    (healths, voters, maxReplicas, hosts) => {
      const views = stores(...healths).map((view, i) => ({ ...view, location: [hosts[i]!] }));
      const count = Math.min(voters, healths.length);
      let info = region(...Array.from({ length: count }, (_, i) => voter(10 + i, i + 1)));
      for (let steps = 0; ; steps++) {
        assert.ok(steps < 30, "the steps end");
        const step = nextStep(info, views, maxReplicas);
        if (step === undefined) break;
        if (step.type === "remove") assert.is.not(step.peer.id, info.leader?.id);
        info = carriedOut(info, step, 100 + steps);
        const { peers } = info.region;
        assert.is(new Set(peers.map((peer) => peer.storeId)).size, peers.length);
      }
      const up = healths.filter((health) => health === "up").length;
      const { peers } = info.region;
      assert.not(peers.some(isLearner));
      // With a store that is silent for a moment, waiting is right too.
      if (up < maxReplicas || healths.includes("disconnected")) return;
      assert.is(peers.filter(isVoter).length, maxReplicas);
      for (const peer of peers) assert.is(healths[peer.storeId - 1], "up");
      const known = hosts.filter((host, i) => healths[i] === "up" && host !== "");
      const taken = peers.map((peer) => hosts[peer.storeId - 1]);
      // The leader stays where it is; wherever that is, the others can be apart.
      if (new Set(known).size < maxReplicas || taken.includes("")) return;
      assert.is(new Set(taken).size, maxReplicas, `on hosts ${taken.join(", ")}`);
    },
  );
  await fc.assert(property);
});

test.run();
