/** Garbage collection through real servers: written by the client, collected by themselves. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import * as assert from "uvu/assert";
import { freePortRange } from "../../../bench/cluster/ports.ts";
import type { Key } from "../../../engine/base/bytes.ts";
import { Timestamp } from "../../../engine/base/timestamp.ts";
import { ClientError } from "../../../client/core/errors.ts";
import { Context, MvccGetByKeyRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import {
  GetMembersRequest,
  GetRegionRequest,
  RequestHeader,
} from "../../../engine/protocol/gen/pdpb.ts";
import { connectTxn } from "../../../client/index.ts";
import { GrpcTransport } from "../../../client/node/transport.ts";
import { pdSettings } from "../../../server/config/pd.ts";
import { tikvSettings } from "../../../server/config/tikv.ts";
import type { Logger } from "../../../runtime/log.ts";
import { roundLogger } from "../../../server/node/collector.ts";
import type { RunningNode, Started } from "../../../server/node/node.ts";
import { startPdServer } from "../../../server/node/pd-server.ts";
import { startTikvServer } from "../../../server/node/tikv-server.ts";
import { suite } from "../../harness.ts";

const test = suite("runtime/collector");

const failed = (reason: string): void => {
  throw new Error(reason);
};
const node = (started: Started): RunningNode => {
  if (!started.ok) throw new Error(started.detail);
  return started.node;
};
const anyPort = { host: "127.0.0.1", port: 0 };

test("a placement driver that leads has old versions collected, down to one", () =>
  checkCollection(true));

test("with gc.enable = false, they are collected at a client's safe point", () =>
  checkCollection(false));

test("rounds that one lock holds back are logged once for each scope", () => {
  let lines = 0;
  const report = roundLogger({ log: () => void (lines += 1), close: () => undefined });
  const linesAfter = (lockTs: bigint, target: bigint, cleared: number): number => {
    const point = Timestamp(lockTs - 1n);
    const points = { transaction: point, garbage: point };
    for (const scope of [{}, { keyspace: 1 }, { requested: Timestamp(50n) }])
      report({ points, target: Timestamp(target), oldest: Timestamp(lockTs), cleared }, scope);
    return lines;
  };
  assert.is(linesAfter(10n, 50n, 0), 3);
  assert.is(linesAfter(10n, 60n, 0), 3);
  assert.is(linesAfter(10n, 70n, 1), 6);
  assert.is(linesAfter(20n, 80n, 0), 9);
});

test("a round that meets a damaged record names the remedy", () => {
  const lines: string[] = [];
  const log = (...line: unknown[]) => void lines.push(JSON.stringify(line));
  const report = roundLogger({ log, close: () => undefined });
  report(new ClientError("refused", "damaged record: corrupt at offset 0 of lock 61"), {});
  report(new ClientError("timeout", "no answer"), {});
  assert.match(lines[0]!, "column family lock");
  assert.not.match(lines[1]!, "remedy");
});

async function checkCollection(isEnabled: boolean): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), "rutile-collector-"));
  const lines: string[] = [];
  const logger: Logger = {
    log: (_, message) => lines.push(message),
    close: () => undefined,
  };
  const port = await freePortRange(2);
  const pd = `127.0.0.1:${port}`;
  const settings = pdSettings(
    {
      dataDir: join(directory, "pd"),
      clientUrls: [`http://${pd}`],
      peerUrls: [`http://127.0.0.1:${port + 1}`],
    },
    { "gc.enable": isEnabled, "gc.run-interval": 1000, "gc.life-time": 1000 },
    { seed: 1, clusterIdSeed: 1n },
  );
  if (!settings.ok) throw new Error(settings.detail);
  const flags = { pdEndpoints: [pd], addr: anyPort, statusAddr: anyPort };
  const store = tikvSettings({ ...flags, dataDir: join(directory, "store") }, {}, 1);
  if (!store.ok) throw new Error(store.detail);
  const driver = node(await startPdServer(settings.value, logger, failed));
  const hurried: typeof store.settings = {
    ...store.settings,
    store: (addr, status) => {
      const config = store.settings.store(addr, status);
      return { ...config, collection: { ...config.collection, pollMs: 100, graceMs: 200 } };
    },
  };
  const server = node(await startTikvServer(hurried, logger, failed));
  const { client, close } = connectTxn([pd]);
  const transport = new GrpcTransport();
  try {
    for (let i = 1; i <= 5; i++) await client.transaction((txn) => txn.put("k", `value ${i}`));
    const left = async (): Promise<number> => writesOf(transport, pd, "k" as Key);
    assert.is(await left(), 5);
    const early = await client.snapshot();
    if (!isEnabled) await setSafePoint(transport, pd, await client.timestamp());
    for (let tries = 0; (await left()) > 1; tries++) {
      assert.ok(tries < 100, "the versions were never collected");
      await sleep(100);
    }
    const newest = await (await client.snapshot()).get("k");
    assert.is(String.fromCharCode(...(newest ?? [])), "value 5");
    for (let tries = 0; ; tries++) {
      const refusal = await early.get("k").then(
        () => "",
        (error: unknown) => String(error),
      );
      if (refusal.includes("GC life time is shorter")) break;
      assert.ok(tries < 100, `a reader of old is served: ${refusal}`);
      await sleep(100);
    }
    assert.ok(lines.includes("moved the safe points"));
  } finally {
    close();
    transport.close();
    await server.stop();
    await driver.stop();
    rmSync(directory, { recursive: true });
  }
}

async function setSafePoint(
  transport: GrpcTransport,
  pd: string,
  safePoint: bigint,
): Promise<void> {
  const options = { timeoutMs: 2000, signal: undefined };
  const call = { method: "GetMembers", request: GetMembersRequest.make() } as const;
  const members = await transport.pd(pd, call, options);
  assert.ok(members.ok && members.reply.method === "GetMembers");
  const header = RequestHeader.make({ clusterId: members.reply.response.header!.clusterId });
  const request = { header, safePoint };
  assert.ok((await transport.pd(pd, { method: "UpdateGCSafePoint", request }, options)).ok);
}

/** How many write records the store has of the key. */
async function writesOf(transport: GrpcTransport, pd: string, key: Key): Promise<number> {
  const options = { timeoutMs: 2000, signal: undefined };
  const members = await transport.pd(
    pd,
    { method: "GetMembers", request: GetMembersRequest.make() },
    options,
  );
  assert.ok(members.ok && members.reply.method === "GetMembers");
  const { header } = members.reply.response;
  const request = GetRegionRequest.make({
    header: { clusterId: header?.clusterId ?? 0n, senderId: 0n, callerId: "", callerComponent: "" },
  });
  const found = await transport.pd(pd, { method: "GetRegion", request }, options);
  assert.ok(found.ok && found.reply.method === "GetRegion");
  const { region, leader } = found.reply.response;
  const context = Context.make({
    regionId: region?.id ?? 0,
    regionEpoch: region?.regionEpoch,
    peer: leader,
  });
  const asked = { storeId: leader?.storeId ?? 0, header: request.header };
  const store = await transport.pd(pd, { method: "GetStore", request: asked }, options);
  assert.ok(store.ok && store.reply.method === "GetStore");
  const answer = await transport.tikv(
    store.reply.response.store?.address ?? "",
    { method: "MvccGetByKey", request: MvccGetByKeyRequest.make({ context, key }) },
    options,
  );
  assert.ok(answer.ok && answer.reply.method === "MvccGetByKey");
  return answer.reply.response.info?.writes.length ?? 0;
}

test.run();
