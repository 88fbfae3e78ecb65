/** `make-clusters.js RELEASE` writes the directories of `clusters.ts` with that release. */
import { cpSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { type Node, withNodes } from "../../../bench/cluster/nodes.ts";
import { type Release, releasedCli, RELEASES } from "../../../bench/released.ts";
import { assert, fail } from "../../../engine/base/assert.ts";
import { Key } from "../../../engine/base/bytes.ts";
import { keyspaceRange } from "../../../engine/base/keyspace.ts";
import { encodeMemcomparable } from "../../../engine/base/memcomparable.ts";
import { Backoff } from "../../../client/core/calls/backoff.ts";
import { Cluster } from "../../../client/core/routing/cluster.ts";
import { TxnClient } from "../../../client/core/txn/txn-client.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import * as pd from "../../../engine/protocol/gen/pdpb.ts";
import type { PdCall, TikvCall } from "../../../engine/protocol/services.ts";
import { chance, GrpcTransport, MonotonicClock } from "../../../client/node/transport.ts";
import { api } from "../backup/placement.ts";
import { eventually } from "../runtime/eventually.ts";
import {
  type ClusterFacts,
  clusterFixtureOf,
  clusterNodes,
  IMPORTED,
  LATE_PAIRS,
  MERGED_PAIRS,
  UPLOADED,
} from "./clusters.ts";
import { KEYSPACE } from "./fixture.ts";

const release = process.argv[2] as Release;
const { level } = RELEASES[release];
const cli = releasedCli(release) ?? fail("the released build is not available");
const transport = new GrpcTransport();
const ports = { transport, clock: new MonotonicClock(), random: chance, log: undefined };
const backoff = (): Backoff => new Backoff(ports, 60_000, undefined);
const options = { timeoutMs: 60_000, signal: undefined };
/** A merge is prepared only within one election timeout of a store's end, and lasts for three. */
const LONG_ELECTIONS = `[raftstore]\nraft-base-tick-interval = "100ms"\nraft-election-timeout-ticks = 150\n`;

async function askPd<Response>(members: readonly Node[], call: PdCall): Promise<Response> {
  for (const { address } of members.filter(({ running }) => running)) {
    const answer = await transport.pd(address, call, options);
    if (answer.ok) return answer.reply.response as Response;
  }
  return fail(`no leader of PD answers ${call.method}`);
}

await withNodes(async (nodes) => {
  const { members, stores } = await clusterNodes(nodes, release, LONG_ELECTIONS);
  const [pd1, , pd3] = members as [Node, Node, Node];

  await Promise.all([...members, stores[0]!].map((node) => node.launch(cli)));
  const endpoints = members.map(({ address }) => address);
  const cluster = new Cluster(ports, endpoints, "transactional", level >= 2 ? KEYSPACE : undefined);
  const txn = new TxnClient(cluster);
  const putAll = async (pairs: typeof LATE_PAIRS): Promise<void> => {
    for (const [key, value] of pairs) await txn.transaction((t) => t.put(key, value));
  };
  const safePoint = await txn.timestamp();
  await eventually("the store serves", () =>
    putAll(MERGED_PAIRS).then(
      () => true,
      () => false,
    ),
  );
  const clusterId = await cluster.placement.clusterId(backoff());
  const header = pd.RequestHeader.make({ clusterId });
  const keyspaceId =
    level >= 2
      ? (
          (await (await fetch(`http://${pd1.address}/pd/api/v2/keyspaces/${KEYSPACE}`)).json()) as {
            id: number;
          }
        ).id
      : undefined;
  const stored = (key: string, mode: "raw" | "transactional" = "transactional"): Key =>
    Key((keyspaceId === undefined ? "" : keyspaceRange(mode, keyspaceId).start) + key);
  const regionOf = (key: Key): Promise<pd.GetRegionResponse> =>
    askPd(members, {
      method: "GetRegion",
      request: pd.GetRegionRequest.make({ header, regionKey: encodeMemcomparable(key) }),
    });
  const send = (key: Key, callOf: (context: kv.Context) => TikvCall): Promise<void> =>
    eventually(`a store serves ${key}`, async () => {
      const { region, leader } = await regionOf(key);
      const context = kv.Context.make({
        regionId: region!.id,
        regionEpoch: region!.regionEpoch,
        peer: leader,
        apiVersion: keyspaceId === undefined ? kv.APIVersion.V1 : kv.APIVersion.V2,
      });
      const address = await cluster.stores.addressOf(backoff(), leader!.storeId);
      const answer = await transport.tikv(address!, callOf(context), options);
      if (!answer.ok) return false;
      const { error, regionError } = answer.reply.response as {
        error?: string;
        regionError?: object;
      };
      assert(!error, `${error}`);
      if (regionError !== undefined) console.error(regionError);
      return regionError === undefined;
    });
  for (const key of [stored("m"), stored("n"), stored("o")]) {
    await send(key, (context) => ({
      method: "SplitRegion",
      request: kv.SplitRegionRequest.make({ context, splitKeys: [key] }),
    }));
  }
  // The first store leads all regions.
  if (level >= 2)
    await api(pd1.address, "config", {
      "leader-schedule-limit": 0,
      "hot-region-schedule-limit": 0,
    });
  await Promise.all(stores.slice(1).map((node) => node.launch(cli)));
  await eventually("every region has three voters", async () => {
    const { regions } = await pd1.api<{
      regions: { peers: { role?: number; role_name?: string }[] }[];
    }>("regions");
    const isVoter = ({ role = 0, role_name: name = "" }): boolean =>
      role === 0 && name !== "Learner";
    return regions.every(({ peers }) => peers.filter(isVoter).length === 3);
  });

  await pd3.kill();
  await eventually("another member leads", () =>
    regionOf(stored("m")).then(
      ({ leader }) => leader !== undefined,
      () => false,
    ),
  );
  if (keyspaceId !== undefined) {
    const keyspaceScope = { keyspace: { case: "keyspaceId", value: keyspaceId } } as const;
    const request = pd.AdvanceTxnSafePointRequest.make({
      header,
      keyspaceScope,
      target: safePoint,
    });
    await askPd(members, { method: "AdvanceTxnSafePoint", request });
  }
  // 1,000 entries make a checkpoint of the catalog.
  for (let i = 0; i < 10; i++) {
    const call = { method: "UpdateGCSafePoint", request: { header, safePoint } } as const;
    await Promise.all(Array.from({ length: 100 }, () => askPd(members, call)));
  }

  await stores[2]!.kill();
  if (level >= 2) {
    const [source, target] = await Promise.all([regionOf(stored("m")), regionOf(stored("n"))]);
    const ids = { source_region_id: source.region!.id, target_region_id: target.region!.id };
    await api(pd1.address, "operators", { name: "merge-region", ...ids });
    await eventually("the merge is prepared", async () => {
      const { region } = await regionOf(stored("m"));
      return region!.regionEpoch!.version > source.region!.regionEpoch!.version;
    });
  }
  await putAll(LATE_PAIRS);
  if (level >= 2) {
    const mutations = IMPORTED.map(([key, value]) =>
      kv.Mutation.make({ key: stored(key), value: Buffer.from(value) }),
    );
    const commitVersion = await txn.timestamp();
    await send(mutations[0]!.key, (context) => ({
      method: "KvImport",
      request: kv.ImportRequest.make({ context, mutations, commitVersion }),
    }));
  }
  if (level >= 3) {
    const pairs = UPLOADED.map(([key, value]) =>
      kv.KvPair.make({ key: stored(key, "raw"), value: Buffer.from(value) }),
    );
    const upload = { uuid: "0123456789abcdef", offset: 0, last: true };
    await send(pairs[0]!.key, (context) => ({
      method: "RawBatchPut",
      request: kv.RawBatchPutRequest.make({ context, pairs, upload }),
    }));
  }
  await sleep(200);
  await Promise.all(nodes.all.map((node) => node.kill()));

  const target = clusterFixtureOf(release);
  rmSync(target, { recursive: true, force: true });
  // A data directory's `.gitignore` would keep its files out of the repository.
  const filter = (path: string): boolean =>
    !/^lock\.|^space_placeholder|^\.gitignore$|\.(toml|log)$/.test(basename(path));
  cpSync(nodes.directory, target, { recursive: true, filter });
  const facts: ClusterFacts = {
    clusterId: Number(clusterId),
    laggingStore: stores[2]!.name,
    ...(keyspaceId !== undefined && { keyspace: { id: keyspaceId, safePoint: `${safePoint}` } }),
  };
  writeFileSync(join(target, "facts.json"), `${JSON.stringify(facts, undefined, 2)}\n`);
});
transport.close();
ports.clock.close();
