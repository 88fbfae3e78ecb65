/** Clusters that old releases left with unfinished work start on this build, with all content. */
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { type Node, withNodes } from "../../../../bench/cluster/nodes.ts";
import { RELEASES } from "../../../../bench/released.ts";
import { fail } from "../../../../engine/base/assert.ts";
import { LATEST_LEVEL } from "../../../../engine/base/features.ts";
import * as idMap from "../../../../engine/base/id-map.ts";
import { minIndex } from "../../../../engine/base/ids.ts";
import type { KeyValue } from "../../../../client/core/bytes.ts";
import { encodeCatalog } from "../../../../engine/placement/catalog/catalog-codec.ts";
import { safePointsOf } from "../../../../engine/placement/catalog/keyspace-gc.ts";
import * as placement from "../../../../engine/placement/index.ts";
import { DEFAULT_STORE } from "../../../../engine/store/defaults.ts";
import { TableCache } from "../../../../engine/storage/table/cache.ts";
import * as store from "../../../../engine/store/index.ts";
import { connectRaw, connectTxn } from "../../../../client/index.ts";
import { readClocks } from "../../../../runtime/clock.ts";
import { memberId } from "../../../../server/config/member-id.ts";
import { DirectoryReader } from "../../../../runtime/files/reader.ts";
import { api } from "../../../rig/backup/placement.ts";
import { suite } from "../../../harness.ts";
import { eventually } from "../../../rig/runtime/eventually.ts";
import {
  CLUSTER_RELEASES,
  type ClusterFacts,
  clusterFixtureOf,
  clusterNodes,
  IMPORTED,
  LATE_PAIRS,
  MEMBER_NAMES,
  MERGED_PAIRS,
  UPLOADED,
} from "../../../rig/upgrade/clusters.ts";
import { KEYSPACE } from "../../../rig/upgrade/fixture.ts";
import { loggedCatalog } from "../../../../server/node/logged-catalog.ts";

const test = suite("upgrade/clusters");

function stateOf<State>(
  directory: string,
  open: (reader: DirectoryReader) => { ok: true; state: State } | { ok: false; detail: string },
): State {
  const reader = new DirectoryReader(directory);
  const opened = open(reader);
  reader.close();
  return opened.ok ? opened.state : fail(opened.detail);
}

function memberStates(directory: string): placement.PlacementState[] {
  const members = MEMBER_NAMES.map((name) => {
    return { id: memberId(name), name, peerUrls: [], clientUrls: [] };
  }).sort((a, b) => a.id - b.id);
  const config = { ...placement.DEFAULT_CONFIG, members, seed: 1, clusterIdSeed: 1n };
  return MEMBER_NAMES.map((name) =>
    stateOf(join(directory, name), (reader) =>
      placement.open(reader, { ...config, id: memberId(name) }, readClocks()),
    ),
  );
}

function storeState(directory: string, apiV2: boolean): store.StoreState {
  const raw = { ...DEFAULT_STORE.region.raw, apiV2, ttlEnabled: apiV2 };
  const config = { ...DEFAULT_STORE, region: { ...DEFAULT_STORE.region, raw }, seed: 1 };
  return stateOf(directory, (reader) =>
    store.open(new TableCache(reader, 0), config as store.StoreConfig, readClocks()),
  );
}

async function pairsOf(scan: AsyncIterable<KeyValue>): Promise<string[][]> {
  const pairs: string[][] = [];
  for await (const { key, value } of scan)
    pairs.push([key, value].map((bytes) => Buffer.from(bytes).toString()));
  return pairs;
}

/** A store becomes a leader only with all committed entries, and then serves its own copy. */
async function moveLeadersTo(member: Node, { address }: Node): Promise<void> {
  await api(member.address, "config", { "leader-schedule-limit": 0 });
  const { stores } = await member.api<{ stores: { store: { id: number; address: string } }[] }>(
    "stores",
  );
  const { id } = stores.find((one) => one.store.address === address)!.store;
  await eventually(`store ${id} leads all regions`, async () => {
    const { regions } = await member.api<{
      regions: { id: number; leader?: { store_id: number } }[];
    }>("regions");
    const others = regions.filter(({ leader }) => leader?.store_id !== id);
    for (const region of others) {
      const operator = { name: "transfer-leader", region_id: region.id, to_store_id: id };
      // PD refuses it while the region has another operator, or has not reported yet.
      await api(member.address, "operators", operator).catch(() => undefined);
    }
    return others.length === 0;
  });
}

for (const release of CLUSTER_RELEASES) {
  const { level } = RELEASES[release];
  const fixture = clusterFixtureOf(release);
  const facts = JSON.parse(readFileSync(join(fixture, "facts.json"), "utf8")) as ClusterFacts;

  test(`${release}: the directories hold the unfinished work that they are kept for`, () => {
    const members = memberStates(fixture);
    assert.equal(
      members.map(({ checkpoint }) => checkpoint > 1),
      [true, true, false],
    );
    const [first, lagging] = ["s1", facts.laggingStore].map((name) =>
      storeState(join(fixture, name), level >= 2),
    );
    const replicas = idMap.values(first!.replicas.byId);
    const missed = replicas.filter(
      ({ region, raft }) =>
        raft.log.last > (idMap.get(lagging!.replicas.byId, region.id)?.raft.log.last ?? Infinity),
    );
    assert.ok(missed.length > 0);
    assert.is(
      replicas.some(({ merge }) => merge?.phase === "prepared"),
      level >= 2,
    );
    // Only an ingestion of tables gives so little data a table.
    assert.is(first!.storage.tree.version.levels.default.flat().length > 0, level >= 3);
  });

  test(`${release}: the lagging store gets all content, and the members' catalogs are equal`, () =>
    withNodes(async (nodes) => {
      cpSync(fixture, nodes.directory, { recursive: true });
      const { members, stores } = await clusterNodes(nodes, release);
      await Promise.all(nodes.all.map((node) => node.start()));
      for (const member of members)
        await eventually("the level rises", async () => (await member.level()) === LATEST_LEVEL);
      await moveLeadersTo(
        members[0]!,
        stores.find(({ name }) => name === facts.laggingStore)!,
      );
      const endpoints = members.map(({ address }) => address);
      const options = level >= 2 ? { keyspace: KEYSPACE } : {};
      const txn = connectTxn(endpoints, options);
      try {
        const expected = [...(level >= 2 ? IMPORTED : []), ...LATE_PAIRS, ...MERGED_PAIRS];
        assert.equal(await pairsOf(txn.client.scan()), expected);
        await txn.client.transaction(async (t) => {
          for (const [key] of MERGED_PAIRS) await t.delete(key);
        });
      } finally {
        txn.close();
      }
      if (level >= 3) {
        const raw = connectRaw(endpoints, options);
        assert.equal(await pairsOf(raw.client.scan()).finally(raw.close), UPLOADED);
      }

      await Promise.all(nodes.all.map((node) => node.kill()));
      const states = memberStates(nodes.directory);
      const last = states.map(({ raft }) => raft.commit).reduce(minIndex);
      const catalogs = states.map((state) => loggedCatalog(state, last));
      const [first, ...others] = catalogs.map((one) => encodeCatalog(one, states[0]!.wire).slice());
      assert.equal(others, [first, first]);
      assert.is(Number(catalogs[2]!.clusterId), facts.clusterId);
      const { keyspace } = facts;
      if (keyspace !== undefined)
        assert.is(`${safePointsOf(catalogs[2]!, keyspace.id).transaction}`, keyspace.safePoint);
    }));
}

test.run();
