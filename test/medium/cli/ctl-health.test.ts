/** `rutile ctl health` against a real placement driver and store. */
import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { is, match, not } from "uvu/assert";
import { buildTag, LATEST_LEVEL } from "../../../engine/base/features.ts";
import { withMark } from "../../../client/core/collections/marks.ts";
import {
  decodeDefinition,
  encodeDefinition,
} from "../../../client/core/collections/stored-index.ts";
import { Store } from "../../../engine/protocol/gen/metapb.ts";
import * as pd from "../../../engine/protocol/gen/pdpb.ts";
import { PD_SERVICE } from "../../../engine/protocol/services.ts";
import { codecs, collection, connectTxn } from "../../../client/index.ts";
import { createGrpcClient } from "../../../runtime/grpc/client.ts";
import { suite } from "../../harness.ts";
import { ctlWith } from "../../rig/cli/ctl-command.ts";
import { eventually } from "../../rig/runtime/eventually.ts";
import { startSmallCluster } from "../../rig/server/small-cluster.ts";

const test = suite("runtime/ctl-health");

const CLI = fileURLToPath(new URL("../../../cli/main.js", import.meta.url));
const TEXT = "<b>\x1b[2J\nhealthy";

const health = (address: string): Promise<[status: unknown, out: string]> =>
  new Promise((resolve) => {
    execFile(process.execPath, [CLI, "ctl", "health", "--pd", address], (error, text) =>
      resolve([error?.code, text]),
    );
  });

test("the problems of PD and of stores are listed, without their control characters", async () => {
  const cluster = await startSmallCluster({
    pd: { "replication.max-replicas": 1 },
    tikv: { "raftstore.pd-store-heartbeat-tick-interval": 600_000 },
  });
  const client = createGrpcClient(cluster.pd, undefined);
  try {
    const { GetMembers, GetAllStores, PutStore, StoreHeartbeat } = PD_SERVICE.methods;
    const options = { timeoutMs: 10_000 };
    let header: pd.RequestHeader | undefined;
    let store: Store | undefined;
    await eventually("the store's first heartbeat", async () => {
      const members = await client.unary(GetMembers, pd.GetMembersRequest.make(), options);
      if (!members.ok) return false;
      header = pd.RequestHeader.make({ clusterId: members.response.header!.clusterId });
      const all = await client.unary(
        GetAllStores,
        pd.GetAllStoresRequest.make({ header }),
        options,
      );
      store = all.ok ? all.response.stores[0] : undefined;
      return (store?.lastHeartbeat ?? 0n) > 0n;
    });
    await eventually("the store serves", async () =>
      (await health(cluster.pd))[1].startsWith("healthy\n"),
    );
    const twin = Store.make({ ...store, id: 999, gitHash: buildTag(LATEST_LEVEL) });
    await client.unary(PutStore, { header, store: twin, evidence: undefined }, options);
    const stats = pd.StoreStats.make({ storeId: store!.id });
    const heartbeat = pd.StoreHeartbeatRequest.make({ header, stats, problems: [TEXT] });
    await client.unary(StoreHeartbeat, heartbeat, options);
    const [status, out] = await health(cluster.pd);
    match(out, /^degraded\n/);
    is(status, 1);
    match(out, "\n  a store cannot register: store 999: duplicated store address");
    match(out, new RegExp(`\n  store ${store!.id}: <b>.+\\[2J.+healthy\n`));
    not.match(out, "\x1b");
  } finally {
    client.close();
    await cluster.stop();
  }
});

test("an index that is marked or half built is named, with its keyspace", async () => {
  const cluster = await startSmallCluster({
    pd: { "replication.max-replicas": 1 },
    tikv: { "storage.api-version": 2 },
  });
  const { client, close } = connectTxn(cluster.pd, { keyspace: "DEFAULT" });
  try {
    const byText = { key: ["string"], of: (text: string) => [text] as const } as const;
    const types = {
      key: ["integer"],
      value: codecs.text,
      indexes: { a: byText, b: byText },
    } as const;
    await collection("notes", types).put(client, [1], "");
    const key = Buffer.from("\x02notes\0\xfe", "latin1");
    const [a, b] = decodeDefinition("", (await client.get(key))!).indexes;
    const indexes = [withMark(a!, "1", 1n), { ...b!, state: "building" as const }];
    await client.put(key, encodeDefinition({ indexes }));
    const ctl = ctlWith("--pd", cluster.pd);
    let out = "";
    await eventually("a complete search", async () =>
      /index b(?![^]*not all)/.test((out = await ctl("health"))),
    );
    match(out, 'warning: index a of collection ["notes"] in keyspace DEFAULT is marked');
    match(out, 'warning: index b of collection ["notes"] in keyspace DEFAULT is half built');
    await ctl.says("collections --keyspace DEFAULT", / a .* marked\n.* b .* building\n/);
  } finally {
    close();
    await cluster.stop();
  }
});

test.run();
