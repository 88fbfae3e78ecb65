import * as assert from "uvu/assert";
import { buildTag, LATEST_LEVEL } from "../../../engine/base/features.ts";
import { nodeLabels } from "../../../engine/base/node-labels.ts";
import { Peer, Region, Store } from "../../../engine/protocol/gen/metapb.ts";
import { suite } from "../../harness.ts";
import { Cluster } from "../../rig/placement/cluster.ts";

const test = suite("placement/strict labels");

const ZONE = { key: "Zone", value: "a" };

test("strictly-match-label refuses only a new store, and ignores the labels of nodes", () => {
  const schedule = { "strictly-match-label": true };
  const cluster = new Cluster(1, 1, { locationLabels: ["zone"], schedule });
  const storeOf = (id: number, labels: Store["labels"], directoryMark = 0): Store => {
    const build = { version: "8.5.0", gitHash: buildTag(LATEST_LEVEL) };
    return Store.make({ id, address: `h${id}:1`, labels, directoryMark, ...build });
  };
  const region = Region.make({ id: 50, peers: [Peer.make({ id: 51, storeId: 1 })] });
  const bootstrap = (labels: Store["labels"]): string =>
    cluster.call("Bootstrap", { store: storeOf(1, labels), region }).header?.error?.message ?? "";
  const put = (...given: Parameters<typeof storeOf>): string =>
    cluster.call("PutStore", { store: storeOf(...given) }).header?.error?.message ?? "";
  assert.match(bootstrap([]), "the store lacks zone; correct its --labels");
  assert.is(bootstrap([ZONE]), "");
  assert.match(put(2, [{ key: "zoen", value: "a" }]), "lacks zone and has zoen");
  assert.match(put(2, [ZONE, { key: "disk", value: "ssd" }]), "has disk");
  assert.is(put(2, [ZONE, { key: "engine", value: "tikv" }, ...nodeLabels("h2:1", 0)]), "");
  assert.is(put(1, []), "", "a known store");
  assert.is(put(3, nodeLabels("h1:1", 1)), "", "a further store of a known node");
  assert.is(put(4, [], 1), "", "a store that has served, and that the catalog has lost");
});

test("strictly-match-label is turned on only at a level whose every leader obeys it", () => {
  const problemAt = (maxLevel: number, isStrict: boolean): string => {
    const cluster = new Cluster(1, 1, { maxLevel });
    const store = Store.make({
      id: 1,
      address: "h:1",
      version: "8.5.0",
      gitHash: buildTag(maxLevel),
    });
    const region = Region.make({ id: 50, peers: [Peer.make({ id: 51, storeId: 1 })] });
    cluster.call("Bootstrap", { store, region });
    cluster.run(2000);
    const settings = { "strictly-match-label": isStrict };
    const changes = [{ type: "set_settings", settings }] as const;
    const answer = cluster.order(cluster.leader(), { type: "change_policy", changes });
    return answer.type === "admin_done" ? answer.message : answer.type;
  };
  assert.match(problemAt(13, true), "needs feature level 14, and the cluster has 13");
  assert.equal([problemAt(13, false), problemAt(14, true)], ["", ""]);
});

test.run();
