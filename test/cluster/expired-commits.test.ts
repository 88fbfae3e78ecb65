/** A store with TLS, permissions and keyspaces finishes expired commits, also for a reader. */
import { rejects } from "node:assert/strict";
import * as assert from "uvu/assert";
import { hex, Key, keyToBytes } from "../../engine/base/bytes.ts";
import { keyFailure } from "../../client/core/locks/key-errors.ts";
import { Cluster } from "../../client/core/routing/cluster.ts";
import { TxnClient } from "../../client/core/txn/txn-client.ts";
import { Mutation } from "../../engine/protocol/gen/kvrpcpb.ts";
import { FINISHER_SOURCE } from "../../engine/protocol/request-source.ts";
import { chance, GrpcTransport, MonotonicClock } from "../../client/node/transport.ts";
import { backoffOf, send } from "../../sim/workloads/calls.ts";
import { afterRun, suite } from "../harness.ts";
import { eventually } from "../rig/runtime/eventually.ts";
import { SecurePlayground } from "../rig/cluster/secure-playground.ts";

const test = suite("cluster/expired-commits");

const playground = new SecurePlayground();
const clock = new MonotonicClock();
const transports: GrpcTransport[] = [];

async function start(): Promise<readonly [Cluster, Cluster, Cluster, Cluster, Cluster]> {
  await playground.start(["--secure", "--keyspace=shop"]);
  await playground.addTenant("erin", "write", "shop", "own/");
  await playground.addTenant("frank", "write", "shop", "peer/");
  await playground.addTenant("grace", "read", "shop", "own/");
  // These two have only some of the keys of erin's transactions, and not their primary keys.
  await playground.addTenant("heidi", "read", "shop", "own/z/");
  await playground.addTenant("ivan", "write", "shop", "own/z/");
  const grant = { access: "read", keyspace: "shop", prefix: hex(Key("own/")) };
  await playground.change({ action: "grant", name: "ivan-role", grant });
  await playground.split("shop", ["own/m"]);
  return [
    clusterOf("erin"),
    clusterOf("frank"),
    clusterOf("grace"),
    clusterOf("heidi"),
    clusterOf("ivan"),
  ];
}

function clusterOf(user: string): Cluster {
  const transport = new GrpcTransport(playground.tls(user));
  transports.push(transport);
  const ports = { transport, clock, random: chance, log: undefined };
  return new Cluster(ports, [playground.pd], "transactional", "shop");
}

let started: ReturnType<typeof start> | undefined;
const tenants = (): ReturnType<typeof start> => (started ??= start());
afterRun(() => {
  for (const transport of transports) transport.close();
  clock.close();
  return playground.remove();
});

const now = (cluster: Cluster): Promise<bigint> => cluster.placement.timestamp(backoffOf(cluster));
/** The first key is the primary. The others lie in another region, as do all of `peer/`. */
const keysOf = (name: string, prefix = "own"): readonly Key[] =>
  ["a", "y", "z"].map((side) => Key(`${prefix}/${side}/${name}`));

interface Commit {
  readonly keys: readonly Key[];
  /** How many keys are prewritten; all by default. */
  readonly written?: number;
  readonly startVersion?: bigint;
  readonly lockTtl?: number;
  /** How many keys are not prewritten, from the primary on. */
  readonly skipped?: number;
  readonly useAsyncCommit?: boolean;
}

async function prewrite(cluster: Cluster, commit: Commit): Promise<bigint> {
  const { keys, written, startVersion = await now(cluster), lockTtl = 1 } = commit;
  const { skipped, useAsyncCommit = true } = commit;
  for (const key of keys.slice(skipped, written)) {
    const { errors } = await send(cluster, key, "KvPrewrite", {
      mutations: [Mutation.make({ key, value: keyToBytes(key) })],
      primaryLock: keys[0]!,
      secondaries: useAsyncCommit && key === keys[0] ? keys.slice(1) : [],
      startVersion,
      lockTtl,
      useAsyncCommit,
    });
    if (errors[0] !== undefined) throw keyFailure(errors[0]);
  }
  return startVersion;
}

async function statesOf(cluster: Cluster, keys: readonly Key[]): Promise<string> {
  const version = await now(cluster);
  const replies = await Promise.all(
    keys.map((key) => send(cluster, key, "KvGet", { key, version })),
  );
  return replies.map((got) => (got.error ? "locked" : got.notFound ? "missing" : "stored")).join();
}

/** Asks the primary key as a client does that resolves nothing, until no key is locked. */
async function finished(cluster: Cluster, keys: readonly Key[], lockTs: bigint): Promise<string> {
  const primaryKey = keys[0]!;
  await eventually("the store has resolved all locks", async () => {
    const currentTs = await now(cluster);
    await send(cluster, primaryKey, "KvCheckTxnStatus", { primaryKey, lockTs, currentTs });
    return !(await statesOf(cluster, keys)).includes("locked");
  });
  return statesOf(cluster, keys);
}

const [STORED, MISSING] = ["stored,stored,stored", "missing,missing,missing"];

async function outcomeOf(cluster: Cluster, commit: Commit): Promise<string> {
  return finished(cluster, commit.keys, await prewrite(cluster, commit));
}

test("a whole commit is committed, a partial one is rolled back, and none names foreign keys", async () => {
  const [erin] = await tenants();
  assert.is(await outcomeOf(erin, { keys: keysOf("whole") }), STORED);
  assert.is(await outcomeOf(erin, { keys: keysOf("partial"), written: 2 }), MISSING);
  const keys = [Key("own/a"), Key("foreign")];
  await rejects(prewrite(erin, { keys, written: 1 }), /permission denied/);
});

test("another user's commit with the same start timestamp keeps its locks and its outcome", async () => {
  const [erin, frank] = await tenants();
  const keys = keysOf("twin", "peer");
  const startVersion = await prewrite(frank, { keys, written: 2 });
  assert.is(await outcomeOf(erin, { keys: keysOf("twin"), startVersion }), STORED);
  assert.is(await finished(frank, keys, startVersion), MISSING);
});

test("a whole commit is committed although its locks have a TTL of 0", async () => {
  const [erin] = await tenants();
  assert.is(await outcomeOf(erin, { keys: keysOf("no ttl"), lockTtl: 0 }), STORED);
});

test("once a store has counted a key for the commit, its rollback follows the primary key", async () => {
  const [erin] = await tenants();
  // It sends the store's first request, and then stalls.
  const ports = { ...erin.ports, requestSource: FINISHER_SOURCE };
  const finisher = new Cluster(ports, [playground.pd], "transactional", "shop");
  for (const isPrimaryFirst of [false, true]) {
    const keys = keysOf(`counted ${isPrimaryFirst}`);
    const [primary, others] = [keys.slice(0, 1), keys.slice(1)];
    const startVersion = await prewrite(erin, { keys });
    const rollBack = (some: readonly Key[]) =>
      send(erin, some[0]!, "KvBatchRollback", { keys: some, startVersion });
    await send(finisher, others[0]!, "KvCheckSecondaryLocks", { keys: others, startVersion });
    if (isPrimaryFirst) assert.is((await rollBack(primary)).error, undefined);
    assert.is((await rollBack(others)).error === undefined, isPrimaryFirst);
    assert.is(await statesOf(erin, keys), isPrimaryFirst ? MISSING : STORED);
  }
});

const DEAD_COMMITS = [
  ["whole", {}, 3],
  ["partial", { written: 2 }, 0],
  ["no primary", { skipped: 1, lockTtl: 300 }, 0],
  ["two phases", { useAsyncCommit: false }, 0],
  ["two phases, no primary", { useAsyncCommit: false, skipped: 1 }, 0],
] as const;

test("a reader gets past the locks of every kind of dead transaction", async () => {
  const [erin, , grace] = await tenants();
  const reader = new TxnClient(grace);
  for (const [name, commit, count] of DEAD_COMMITS) {
    const keys = keysOf(`read ${name}`);
    await prewrite(erin, { keys, ...commit });
    assert.is((await reader.batchGet(keys.map(keyToBytes))).length, count, name);
  }
});

test("a reader gets past such a lock although it may not read its primary key", async () => {
  const [erin, , , heidi] = await tenants();
  const reader = new TxnClient(heidi);
  for (const [name, commit, count] of DEAD_COMMITS) {
    const keys = keysOf(`outside ${name}`);
    await prewrite(erin, { keys, ...commit });
    assert.is((await reader.get(keyToBytes(keys[2]!))) !== undefined, count > 0, name);
  }
});

test("a writer gets past such a lock although it may only read its primary key", async () => {
  const [erin, , , , ivan] = await tenants();
  const writer = new TxnClient(ivan);
  for (const [name, commit, count] of DEAD_COMMITS) {
    const [read, written] = [keysOf(`mixed read ${name}`), keysOf(`mixed write ${name}`)];
    for (const keys of [read, written]) await prewrite(erin, { keys, ...commit });
    assert.is((await writer.get(keyToBytes(read[2]!))) !== undefined, count > 0, name);
    await writer.put(keyToBytes(written[2]!), "new");
  }
});

test("a reader cannot roll back the rest of a commit, however many locks it has", async () => {
  const [erin, , grace] = await tenants();
  const [primaryLock, startVersion] = [Key("own/a/half"), await now(erin)];
  const others = Array.from({ length: 700 }, (_, i) => Key(`own/z/half/${i}`));
  for (const keys of [[primaryLock], others]) {
    const mutations = keys.map((key) => Mutation.make({ key, value: keyToBytes(key) }));
    await send(erin, keys[0]!, "KvPrewrite", { mutations, primaryLock, startVersion });
  }
  const commit = { keys: [primaryLock], startVersion, commitVersion: await now(erin) };
  await send(erin, primaryLock, "KvCommit", commit);
  await send(grace, others[0]!, "KvResolveLock", { startVersion });
  assert.is(await statesOf(erin, [others[0]!, others[350]!, others[699]!]), STORED);
  const named = await send(grace, others[0]!, "KvResolveLock", { startVersion, keys: others });
  assert.ok(named.error);
});

test.run();
