/** Damage that no request meets: how it is found, reported and repaired. */
import * as assert from "uvu/assert";
import {
  RawBatchGetRequest,
  type RawBatchGetResponse,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import { AWAITS_REPAIR } from "../../../engine/region/errors.ts";
import { NO_VERIFICATION } from "../../../engine/storage/lsm/manifest/verification.ts";
import { damage, regionsToRepair } from "../../../engine/store/query.ts";
import { storeConfig } from "../../../embedded/config.ts";
import { suite } from "../../harness.ts";
import {
  context,
  filled,
  get,
  keyOf,
  meetDamage,
  put,
  rot,
  split,
  valueOf,
} from "../../rig/store/damage-kit.ts";
import type { Cluster, Node } from "../../rig/store/harness.ts";

const test = suite("store/verification");
const FAST = { verifyMs: 2000 };
const rotStart = (node: Node): unknown => rot(node, keyOf(1));

function assertServesFor(cluster: Cluster, ms: number): void {
  for (let at = 0; at < ms; at += 500) {
    cluster.run(500);
    assert.is(get(cluster, cluster.leaderAt(keyOf(40)).node, keyOf(40)), valueOf(40));
  }
}

/** What `may-stop` is told, or without `replicaRead` a client that searches for the leader. */
function objectionOf(
  cluster: Cluster,
  node: Node,
  replicaRead: boolean = true,
): string | undefined {
  const request = RawBatchGetRequest.make({
    context: context(cluster.replicaAt(node, ""), replicaRead),
  });
  const { response } = cluster.call(node, { method: "RawBatchGet", request });
  return (response as RawBatchGetResponse).regionError?.message;
}

test("any two damaged replicas are replaced while their region serves", () => {
  for (const intact of ["leader", "follower"] as const) {
    const { cluster, [intact]: spared } = filled(3, FAST);
    split(cluster, 45);
    for (const node of cluster.nodes) if (node !== spared) rotStart(node);
    assertServesFor(cluster, 25_000);
    for (const node of cluster.nodes) {
      assert.equal(node.disk.damaged(), []);
      assert.equal(node.state!.storage.tree.verification.damage, []);
      assert.is(objectionOf(cluster, node), undefined);
      assert.is(get(cluster, node, keyOf(0)), valueOf(0));
    }
  }
});

test("without an intact replica the region serves, and its damage is known after a restart", () => {
  for (const stores of [1, 3]) {
    const { cluster, leader } = filled(stores, FAST);
    // This leader learns of its damage only from a follower's request for a snapshot.
    if (stores > 1)
      leader.state = { ...leader.state!, verifier: { ...leader.state!.verifier, dueAt: Infinity } };
    cluster.nodes.forEach(rotStart);
    assertServesFor(cluster, 15_000);
    put(cluster, keyOf(40), valueOf(40));
    for (const node of cluster.nodes) assert.is(objectionOf(cluster, node), AWAITS_REPAIR);
    assert.is(objectionOf(cluster, cluster.leaderAt("").node, false), undefined);
    cluster.crash(leader);
    cluster.start(leader);
    assert.is(regionsToRepair(leader.state!).length, 1);
    assert.equal(damage(leader.state!), []);
  }
});

test("followers that wait for their snapshots take over from a leader that fails", () => {
  for (const crashes of [true, false]) {
    const { cluster, leader } = filled(3, FAST);
    const followers = cluster.nodes.filter((node) => node !== leader);
    for (const node of followers) {
      node.misses = ({ type }) => type === "snapshot_chunk";
      rotStart(node);
    }
    assertServesFor(cluster, 6000);
    put(cluster, keyOf(41), "new");
    for (const node of followers) assert.is(damage(node.state!)[0]?.isVoluntary, true);
    if (crashes) cluster.crash(leader);
    else {
      rotStart(leader);
      meetDamage(cluster, leader);
    }
    cluster.run(3000);
    assert.is(get(cluster, cluster.leaderAt("").node, keyOf(41)), "new");
  }
});

test("a pass spreads over its period, and continues after each restart", () => {
  const { cluster, leader } = filled(1, { verifyMs: 20_000 });
  const current = (): typeof NO_VERIFICATION => leader.state!.storage.tree.verification;
  const starts = new Set<number>();
  for (let i = 0; i < 16; i++) {
    cluster.run(3000);
    const before = current();
    starts.add(before.beganAtMs);
    cluster.crash(leader);
    cluster.start(leader);
    assert.equal(current(), before);
  }
  const [first, ...later] = starts;
  assert.equal(
    later.map((ms) => Math.round((ms - first!) / 5000)),
    [4, 8],
  );
});

test("nothing is verified in an embedded database", () => {
  const { verifyMs } = storeConfig(undefined, 64 << 20, 1000);
  assert.is(filled(1, { verifyMs }).leader.state!.verifier.dueAt, Infinity);
});

test("a pass skips the tables that the store may not open, and a later one reads them", () => {
  const { cluster, leader } = filled(1, FAST);
  rotStart(leader);
  for (const isDenied of [true, false]) {
    Object.assign(leader.disk, { isDenied: () => isDenied });
    const { beganAtMs } = leader.state!.storage.tree.verifying;
    assertServesFor(cluster, 5000);
    assert.ok(leader.state!.storage.tree.verifying.beganAtMs > beganAtMs);
    assert.is(regionsToRepair(leader.state!).length, isDenied ? 0 : 1);
  }
});

test.run();
