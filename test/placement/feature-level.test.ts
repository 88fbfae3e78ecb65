/** When the cluster's feature level rises, and what it keeps out afterwards. */
import * as assert from "uvu/assert";
import { BASE_LEVEL, LATEST_LEVEL } from "../../engine/base/features.ts";
import { EMPTY_KEY } from "../../engine/base/bytes.ts";
import { emptyCatalog } from "../../engine/placement/catalog/catalog.ts";
import { SECTIONS } from "../../engine/placement/catalog/sections.ts";
import { settingsOf } from "../../engine/placement/schedule/cluster/view.ts";
import { suite } from "../harness.ts";
import { bootstrapped, type Cluster } from "./cluster.ts";
import { storeOf } from "./region-kit.ts";

const test = suite("placement/feature level");

const OLD = { gitHash: "" };

function restart(cluster: Cluster, id: number, maxLevel: number): void {
  cluster.crash(id);
  cluster.settings.set(id, { maxLevel });
  cluster.start(id);
  cluster.run(3000);
}

function levelOf(cluster: Cluster): number {
  cluster.run(300);
  return cluster.stateOf(cluster.leader()).catalog.level;
}

/** Three upgraded members, the new store 1 and the old store 9. */
function withOldStore(): Cluster {
  const cluster = bootstrapped(3, 1, { maxLevel: BASE_LEVEL });
  assert.is(cluster.call("PutStore", { store: storeOf(9, OLD) }).featureLevel, 0);
  for (const id of [1, 2, 3]) restart(cluster, id, LATEST_LEVEL);
  assert.is(levelOf(cluster), BASE_LEVEL);
  return cluster;
}

test("a new cluster has the latest level when its first store registers, and refuses old nodes", () => {
  const cluster = bootstrapped(3);
  assert.is(cluster.call("PutStore", { store: storeOf(1) }).featureLevel, LATEST_LEVEL);
  const { header } = cluster.call("PutStore", { store: storeOf(9, OLD) });
  assert.match(header?.error?.message ?? "", "supports only level 1");
  assert.throws(
    () => restart(cluster, 1, BASE_LEVEL),
    new RegExp(`is at feature level ${LATEST_LEVEL}`),
  );
});

test("a store that was rolled back holds the level back until it is upgraded again", () => {
  const cluster = withOldStore();
  const leader = cluster.leader();
  cluster.send(leader, "PutStore", { header: cluster.header(), store: storeOf(9) });
  cluster.run(5);
  cluster.call("PutStore", { store: storeOf(1, OLD) });
  assert.is(levelOf(cluster), BASE_LEVEL);
  cluster.call("PutStore", { store: storeOf(1) });
  assert.is(levelOf(cluster), LATEST_LEVEL);
});

test("a silent member holds the level back, and a destroyed store does not", () => {
  const cluster = withOldStore();
  const leader = cluster.leader();
  const silent = (leader % 3) + 1;
  cluster.crash(silent);
  cluster.run(2000);
  cluster.order(leader, { type: "set_store_state", store: 9, state: "offline", destroyed: true });
  assert.is(levelOf(cluster), BASE_LEVEL);
  restart(cluster, silent, BASE_LEVEL);
  assert.is(levelOf(cluster), BASE_LEVEL);
  restart(cluster, silent, LATEST_LEVEL);
  assert.is(levelOf(cluster), LATEST_LEVEL);
});

test("temporary settings need level 3, outlast a restart of all members, and then expire", () => {
  const pause = (cluster: Cluster): string => {
    const untilMs = cluster.clock(cluster.node(1)).wallMs + 30_000;
    const settings = { "merge-schedule-limit": 0 };
    const changes = [{ type: "set_temporary_settings", settings, untilMs }] as const;
    const answer = cluster.order(cluster.leader(), { type: "change_policy", changes });
    return answer.type === "admin_done" ? answer.message : answer.type;
  };
  assert.match(pause(bootstrapped(1, 1, { maxLevel: 2 })), "temporary settings are not available");
  const cluster = bootstrapped(1);
  assert.is(pause(cluster), "");
  const { catalog } = cluster.stateOf(1);
  const loaded = SECTIONS.reduce((into, { page, load }) => {
    const found = page(catalog, EMPTY_KEY, 1 << 20);
    return found === undefined ? into : load(into, found.data);
  }, emptyCatalog([]));
  assert.equal(loaded.policy.temporary, catalog.policy.temporary);
  restart(cluster, 1, LATEST_LEVEL);
  assert.is(settingsOf(cluster.stateOf(1))["merge-schedule-limit"], 0);
  cluster.run(30_000);
  assert.is(settingsOf(cluster.stateOf(1))["merge-schedule-limit"], 8);
});

test.run();
