/** When the cluster's feature level rises, and what it keeps out afterwards. */
import * as assert from "uvu/assert";
import { LATEST_LEVEL, OLDEST_LEVEL, buildTag } from "../../../engine/base/features.ts";
import { EMPTY_KEY } from "../../../engine/base/bytes.ts";
import { nextIndex } from "../../../engine/base/ids.ts";
import { slice } from "../../../engine/raft/log.ts";
import { decodeCommand } from "../../../engine/placement/catalog/command-codec.ts";
import { emptyCatalog } from "../../../engine/placement/catalog/catalog.ts";
import { SECTIONS } from "../../../engine/placement/catalog/sections.ts";
import { supportedLevels } from "../../../engine/placement/feature-level.ts";
import { settingsOf } from "../../../engine/placement/schedule/cluster/view.ts";
import { checkLevels } from "../../../server/peers/levels.ts";
import { suite } from "../../harness.ts";
import { bootstrapped, type Cluster } from "../../rig/placement/cluster.ts";
import { storeOf } from "../../rig/placement/region-kit.ts";

const test = suite("placement/feature level");

const OLD = { gitHash: buildTag(OLDEST_LEVEL) };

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
  const cluster = bootstrapped(3, 1, { maxLevel: OLDEST_LEVEL });
  assert.is(cluster.call("PutStore", { store: storeOf(9, OLD) }).featureLevel, OLDEST_LEVEL);
  for (const id of [1, 2, 3]) restart(cluster, id, LATEST_LEVEL);
  assert.is(levelOf(cluster), OLDEST_LEVEL);
  return cluster;
}

test("a new cluster has the latest level when its first store registers, and refuses old nodes", () => {
  const cluster = bootstrapped(3);
  assert.is(cluster.call("PutStore", { store: storeOf(1) }).featureLevel, LATEST_LEVEL);
  const { header } = cluster.call("PutStore", { store: storeOf(9, OLD) });
  assert.match(header?.error?.message ?? "", "supports only level 11");
  assert.throws(
    () => restart(cluster, 1, OLDEST_LEVEL),
    new RegExp(`is at feature level ${LATEST_LEVEL}`),
  );
});

test("a leader below the oldest level raises it with its first command, and asks no node", () => {
  const cluster = bootstrapped(3);
  const { raft, wire } = cluster.stateOf(cluster.leader());
  const [first] = slice(raft.log, nextIndex(raft.log.base), raft.log.last).filter(
    ({ type, data }) => type === "normal" && data.length > 0,
  );
  const command = decodeCommand(first!.data, wire);
  assert.ok(
    command.ok && command.value.type === "raise_level" && command.value.level >= OLDEST_LEVEL,
  );
});

test("a store that was rolled back holds the level back until it is upgraded again", () => {
  const cluster = withOldStore();
  const leader = cluster.leader();
  cluster.send(leader, "PutStore", { header: cluster.header(), store: storeOf(9) });
  cluster.run(5);
  cluster.call("PutStore", { store: storeOf(1, OLD) });
  assert.is(levelOf(cluster), OLDEST_LEVEL);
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
  assert.is(levelOf(cluster), OLDEST_LEVEL);
  restart(cluster, silent, OLDEST_LEVEL);
  assert.is(levelOf(cluster), OLDEST_LEVEL);
  restart(cluster, silent, LATEST_LEVEL);
  assert.is(levelOf(cluster), LATEST_LEVEL);
});

test("a leader that holds the level back names only itself as the cause", () => {
  const cluster = bootstrapped(3, 1, { maxLevel: OLDEST_LEVEL });
  const leader = cluster.leader();
  for (const id of [1, 2, 3]) if (id !== leader) restart(cluster, id, LATEST_LEVEL);
  assert.is(cluster.leader(), leader);
  const { monotonicMs } = cluster.clock(cluster.node(leader));
  const holders = supportedLevels(cluster.stateOf(leader), monotonicMs)
    .filter(({ kind, level }) => kind === "member" && level < LATEST_LEVEL)
    .map(({ id }) => id);
  assert.equal(holders, [leader]);
  assert.is(levelOf(cluster), OLDEST_LEVEL);
});

test("temporary settings outlast a restart of all members, and then expire", () => {
  const pause = (cluster: Cluster): string => {
    const untilMs = cluster.clock(cluster.node(1)).wallMs + 30_000;
    const settings = { "merge-schedule-limit": 0 };
    const changes = [{ type: "set_temporary_settings", settings, untilMs }] as const;
    const answer = cluster.order(cluster.leader(), { type: "change_policy", changes });
    return answer.type === "admin_done" ? answer.message : answer.type;
  };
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

test("the transport refuses a peer that supports too little, and names both ways", () => {
  const own = { active: OLDEST_LEVEL, supported: LATEST_LEVEL };
  assert.match(checkLevels({ active: 8, supported: 10 }, own)!, /level 10.*stop all.*0\.13\.0/);
  // A new node of 0.13.0 has not learned the cluster's level yet.
  assert.is(checkLevels({ active: 1, supported: 11 }, own), undefined);
});

test.run();
