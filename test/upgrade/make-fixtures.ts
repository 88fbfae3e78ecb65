/** Writes the directories of `fixture.ts` with the released build, and kills its processes. */
import { cpSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { releasedCli } from "../../bench/released.ts";
import { Key } from "../../engine/base/bytes.ts";
import { Backoff } from "../../engine/client/backoff.ts";
import { Cluster } from "../../engine/client/cluster.ts";
import { RawClient } from "../../engine/client/raw-client.ts";
import { TxnClient } from "../../engine/client/txn-client.ts";
import * as kv from "../../engine/protocol/gen/kvrpcpb.ts";
import { RequestHeader } from "../../engine/protocol/gen/pdpb.ts";
import type { TikvCall } from "../../engine/protocol/services.ts";
import { chance, GrpcTransport, MonotonicClock } from "../../runtime/client/transport.ts";
import {
  DELETED,
  type Facts,
  FIXTURES,
  MEMBER_TOML,
  PAIRS,
  storeToml,
  TTL_SECONDS,
} from "./fixture.ts";
import { type Node, withNodes } from "./nodes.ts";

const cli = releasedCli();
if (cli === undefined) throw new Error("the released build is not available");
const transport = new GrpcTransport();
const ports = { transport, clock: new MonotonicClock(), random: chance, log: undefined };
const backoff = (): Backoff => new Backoff(ports, 60_000, undefined);
const options = { timeoutMs: 60_000, signal: undefined };

/** Two locks whose owner is gone: one of a committed transaction, one of an unfinished one. */
async function leaveLocks({ placement }: Cluster, store: Node): Promise<void> {
  const route = await placement.region(backoff(), Key(""));
  const context = kv.Context.make({
    regionId: route?.region.id ?? 0,
    regionEpoch: route?.region.regionEpoch,
    peer: route?.leader,
  });
  const call = (request: TikvCall): Promise<unknown> =>
    transport.tikv(store.address, request, options);
  for (const names of [["lock/primary", "lock/secondary"], ["lock/unfinished"]]) {
    const keys = names.map((name) => Key(name));
    const startVersion = await placement.timestamp(backoff());
    const mutations = keys.map((key) => kv.Mutation.make({ key, value: Uint8Array.of(49) }));
    await call({
      method: "KvPrewrite",
      request: kv.PrewriteRequest.make({ context, mutations, primaryLock: keys[0]!, startVersion }),
    });
    if (keys.length === 1) continue;
    const commitVersion = await placement.timestamp(backoff());
    await call({
      method: "KvCommit",
      request: kv.CommitRequest.make({
        context,
        keys: keys.slice(0, 1),
        startVersion,
        commitVersion,
      }),
    });
  }
  await call({
    method: "SplitRegion",
    request: kv.SplitRegionRequest.make({ context, splitKeys: [Key("key/1080")] }),
  });
}

for (const kind of ["txn", "ttl"]) {
  await withNodes(async (nodes) => {
    const member = await nodes.member("pd", MEMBER_TOML);
    const store = await nodes.store("store", [member], storeToml(kind === "ttl"));
    await Promise.all([member.start(cli), store.start(cli)]);
    const cluster = new Cluster(ports, [member.address], "transactional");
    const txn = new TxnClient(cluster);
    const raw = new RawClient(new Cluster(ports, [member.address], "raw"));
    const safePoint = await txn.timestamp();
    for (const [key, value] of PAIRS) {
      if (kind === "ttl") await raw.put(key, value, { ttlSeconds: TTL_SECONDS });
      else await txn.transaction((t) => t.put(key, value));
    }
    const beforeDeletes = await txn.timestamp();
    const clusterId = await cluster.placement.clusterId(backoff());
    if (kind === "ttl") await raw.deleteRange("key/", PAIRS[DELETED]![0]);
    else {
      await leaveLocks(cluster, store);
      for (const [key] of PAIRS.slice(0, DELETED)) await txn.transaction((t) => t.delete(key));
    }
    // 1,000 entries make a checkpoint of the catalog. The other cluster has none.
    const request = { header: RequestHeader.make({ clusterId }), safePoint };
    await Promise.all(
      Array.from({ length: kind === "txn" ? 1000 : 1 }, () =>
        transport.pd(member.address, { method: "UpdateGCSafePoint", request }, options),
      ),
    );
    await ports.clock.sleep(1000, undefined);
    await Promise.all(nodes.all.map((node) => node.stop("SIGKILL")));
    const target = join(FIXTURES, kind);
    rmSync(target, { recursive: true, force: true });
    cpSync(nodes.directory, target, {
      recursive: true,
      filter: (path) => !/^lock\.|\.toml$/.test(basename(path)),
    });
    const facts: Facts = {
      clusterId: Number(clusterId),
      writtenSeconds: Math.floor(Date.now() / 1000),
      safePoint: `${safePoint}`,
      beforeDeletes: `${beforeDeletes}`,
    };
    writeFileSync(join(target, "facts.json"), `${JSON.stringify(facts, undefined, 2)}\n`);
  });
}
transport.close();
ports.clock.close();
