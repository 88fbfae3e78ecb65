import fc from "fast-check";
import * as assert from "uvu/assert";
import { unreachable } from "../../engine/base/assert.ts";
import {
  nextStep,
  type CheckerStep,
  type StoreView,
} from "../../engine/placement/schedule/checkers/replica-checker.ts";
import type { StoreHealth } from "../../engine/placement/schedule/cluster/health.ts";
import { isLearner, isVoter } from "../../engine/placement/catalog/peer.ts";
import type { RegionInfo } from "../../engine/placement/catalog/registry.ts";
import { PeerRole } from "../../engine/protocol/gen/metapb.ts";
import type { Peer } from "../../engine/protocol/gen/metapb.ts";
import { suite } from "../harness.ts";
import { reportOf, learner, voter } from "./region-kit.ts";

const test = suite("placement/checker");

const stores = (...healths: readonly StoreHealth[]): readonly StoreView[] =>
  healths.map((health, i) => ({ id: i + 1, health, score: 0, location: [] }));
/** Stores that are up, each on the host named, with as many peers as its place says. */
const hosted = (...hosts: readonly string[]): readonly StoreView[] =>
  hosts.map((host, i) => ({ id: i + 1, health: "up", score: i, location: host.split("/") }));
const region = (...peers: readonly Peer[]): RegionInfo => reportOf({ id: 1, peers });

test("a region with too few voters gets a learner on the least loaded store without one", () => {
  const views: readonly StoreView[] = [
    { id: 1, health: "up", score: 0, location: [] },
    { id: 2, health: "up", score: 7, location: [] },
    { id: 3, health: "up", score: 5, location: [] },
    { id: 4, health: "disconnected", score: 0, location: [] },
  ];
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

test("a region that is well is left alone", () => {
  const info = region(voter(10, 1), voter(11, 2), voter(12, 3));
  assert.is(nextStep(info, stores("up", "up", "up", "up"), 3), undefined);
  assert.is(nextStep(info, stores("up", "up", "disconnected", "up"), 3), undefined);
});

test("of two voters that must leave, the pending one goes first if the quorum needs the other", () => {
  for (const [live, pending] of [
    [voter(11, 2), voter(12, 3)],
    [voter(12, 3), voter(11, 2)],
  ] as const) {
    const info = { ...region(voter(10, 1), live, pending), pendingPeers: [pending] };
    const step = nextStep(info, stores("up", "offline", "offline"), 1);
    assert.equal(step, { type: "remove", peer: pending });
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
  // Who does not say where it is counts as being where the others are.
  assert.equal(added(...two, "/", "a/3"), { type: "add_learner", store: 4 });
});

test("two replicas on one host are parted as soon as there is another host", () => {
  const hosts = ["a", "a", "b"];
  const three = region(voter(10, 1), voter(11, 2), voter(12, 3));
  assert.is(nextStep(three, hosted(...hosts, "b"), 3), undefined);
  const views = hosted(...hosts, "c");
  assert.equal(nextStep(three, views, 3), { type: "add_learner", store: 4 });
  const learning = region(...three.region.peers, learner(13, 4));
  assert.equal(nextStep(learning, views, 3)?.type, "promote");
  const four = region(...three.region.peers, voter(13, 4));
  // Store 1 leads, so the other one on its host goes.
  assert.equal(nextStep(four, views, 3), { type: "remove", peer: voter(11, 2) });
  const silent = { ...three, downPeers: [{ peer: voter(12, 3), downSeconds: 9 }] };
  assert.is(nextStep(silent, views, 3), undefined);
});

/** `info` after its leader has done as told. */
function carriedOut(info: RegionInfo, step: CheckerStep, id: number): RegionInfo {
  const { peers } = info.region;
  const changed = (next: readonly Peer[]): RegionInfo => ({
    ...info,
    region: { ...info.region, peers: next },
  });
  switch (step.type) {
    case "add_learner":
      return changed([...peers, learner(id, step.store)]);
    case "promote":
      return changed(peers.map((p) => (p.id === step.peer.id ? voter(p.id, p.storeId) : p)));
    case "remove":
      return changed(peers.filter((p) => p.id !== step.peer.id));
    case "transfer_leader":
      return { ...info, leader: step.peer };
    default:
      return unreachable(step);
  }
}

test("whatever the stores, its steps end, and end with what was asked for where that can be had", () => {
  const anyHealth = fc.constantFrom<StoreHealth>(
    "up",
    "up",
    "up",
    "disconnected",
    "down",
    "offline",
  );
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
  fc.assert(property, { includeErrorInReport: true });
});

test.run();
