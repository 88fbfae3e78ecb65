/** A store with TLS, permissions and keyspaces finishes a tenant's expired asynchronous commits. */
import { rejects } from "node:assert/strict";
import * as assert from "uvu/assert";
import { Key, keyToBytes } from "../../engine/base/bytes.ts";
import { keyFailure } from "../../engine/client/locks/key-errors.ts";
import { Cluster } from "../../engine/client/routing/cluster.ts";
import { Mutation } from "../../engine/protocol/gen/kvrpcpb.ts";
import { chance, GrpcTransport, MonotonicClock } from "../../runtime/client/transport.ts";
import { backoffOf, send } from "../../sim/workloads/calls.ts";
import { afterRun, suite } from "../harness.ts";
import { eventually } from "../runtime/eventually.ts";
import { SecurePlayground } from "./secure-playground.ts";

const test = suite("cluster/expired-commits");

const playground = new SecurePlayground();
afterRun(() => playground.remove());

/** The first key is the primary. The others lie in another region. */
async function prewrite(cluster: Cluster, keys: readonly Key[], written: number): Promise<bigint> {
  const startVersion = await cluster.placement.timestamp(backoffOf(cluster));
  for (const key of keys.slice(0, written)) {
    const { errors } = await send(cluster, key, "KvPrewrite", {
      mutations: [Mutation.make({ key, value: keyToBytes(key) })],
      primaryLock: keys[0]!,
      secondaries: key === keys[0] ? keys.slice(1) : [],
      startVersion,
      lockTtl: 1,
      useAsyncCommit: true,
    });
    if (errors[0] !== undefined) throw keyFailure(errors[0]);
  }
  return startVersion;
}

async function expectFinished(cluster: Cluster, name: string, written: number): Promise<void> {
  const keys = ["a", "y", "z"].map((side) => Key(`own/${side}/${name}`));
  const [primaryKey, lockTs] = [keys[0]!, await prewrite(cluster, keys, written)];
  const now = (): Promise<bigint> => cluster.placement.timestamp(backoffOf(cluster));
  const read = async (key: Key) => send(cluster, key, "KvGet", { key, version: await now() });
  await eventually("the store has resolved all locks", async () => {
    await send(cluster, primaryKey, "KvCheckTxnStatus", {
      primaryKey,
      lockTs,
      currentTs: await now(),
    });
    return (await Promise.all(keys.map(read))).every(({ error }) => error === undefined);
  });
  for (const key of keys) assert.is((await read(key)).notFound, written < keys.length);
}

test("a whole commit is committed, a partial one is rolled back, and none names foreign keys", async () => {
  await playground.start(["--secure", "--keyspace=shop"]);
  await playground.addTenant("erin", "write", "shop", "own/");
  await playground.split("shop", ["own/m"]);
  const [transport, clock] = [new GrpcTransport(playground.tls("erin")), new MonotonicClock()];
  const ports = { transport, clock, random: chance, log: undefined };
  const cluster = new Cluster(ports, [playground.pd], "transactional", "shop");
  try {
    await expectFinished(cluster, "whole", 3);
    await expectFinished(cluster, "partial", 2);
    await rejects(prewrite(cluster, [Key("own/a"), Key("foreign")], 1), /permission denied/);
  } finally {
    transport.close();
    clock.close();
  }
});

test.run();
