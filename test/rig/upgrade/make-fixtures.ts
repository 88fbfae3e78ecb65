/**
 * `make-fixtures.js RELEASE` writes the directories of `fixture.ts` with that release, and kills
 * its processes.
 */
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { cpSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { moduleOf, type Release, releasedCli, RELEASES } from "../../../bench/released.ts";
import { fail } from "../../../engine/base/assert.ts";
import { Key } from "../../../engine/base/bytes.ts";
import { Backoff } from "../../../client/core/calls/backoff.ts";
import { Cluster, REPEATABLE } from "../../../client/core/routing/cluster.ts";
import { RawClient } from "../../../client/core/raw/raw-client.ts";
import { Transaction } from "../../../client/core/txn/transaction.ts";
import { TxnClient } from "../../../client/core/txn/txn-client.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import { RequestHeader } from "../../../engine/protocol/gen/pdpb.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { chance, GrpcTransport, MonotonicClock } from "../../../client/node/transport.ts";
import { addPlacement, api, placementOf } from "../backup/placement.ts";
import { librariesOf, writeCollections } from "./collections.ts";
import {
  DELETED,
  expiryOf,
  type Facts,
  fixtureOf,
  KEYSPACE,
  KINDS,
  memberToml,
  PAIRS,
  releasesSince,
  storeToml,
  TTL_SECONDS,
} from "./fixture.ts";
import { writeArticles } from "./index-kinds.ts";
import { type Node, withNodes } from "../../../bench/cluster/nodes.ts";
import { eventually } from "../runtime/eventually.ts";

const release = process.argv[2] as Release;
const isFirst = release === "0.1.0";
const cli = releasedCli(release) ?? fail("the released build is not available");
const transport = new GrpcTransport();
const ports = { transport, clock: new MonotonicClock(), random: chance, log: undefined };
const backoff = (): Backoff => new Backoff(ports, 60_000, undefined);
const options = { timeoutMs: 60_000, signal: undefined };

function put(t: Transaction, key: string, value: string): Promise<void> {
  const expiresAtMs = expiryOf(release, key);
  if (expiresAtMs === undefined) return t.put(key, value);
  return Transaction.putUntil(t, Key(key), Buffer.from(value), expiresAtMs);
}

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

/** Splits a region and merges its halves again, which leaves merge entries and a tombstone. */
async function splitAndMerge(cluster: Cluster, member: Node): Promise<void> {
  const key = Key("key/1120");
  const { regions } = await cluster.send(backoff(), key, REPEATABLE, (context) => ({
    method: "SplitRegion",
    request: kv.SplitRegionRequest.make({ context, splitKeys: [key] }),
  }));
  const [source, target] = regions.map(({ id }) => id);
  const operator = { name: "merge-region", source_region_id: source, target_region_id: target };
  await eventually("the merge is accepted", () =>
    api(member.address, "operators", operator).then(
      () => true,
      () => false,
    ),
  );
  await eventually(
    "the regions have merged",
    async () => (await member.regionStarts()).length === 2,
  );
}

function backUp({ address }: Node, name: string, ...flags: string[]): void {
  const directory = join(fixtureOf(release, "backups"), name);
  rmSync(directory, { recursive: true, force: true });
  execFileSync(process.execPath, [cli, "backup", directory, "--pd", address, ...flags]);
}

/** Starts `backup --follow`. The result stops it once its log covers the given time. */
async function follow({ address }: Node): Promise<(ts: bigint) => Promise<void>> {
  const directory = join(fixtureOf(release, "backups"), "followed");
  rmSync(directory, { recursive: true, force: true });
  const flags = ["--pd", address, "--follow", "--flush-interval", "1s", "--json"];
  // With small files, a small commit needs a segment with parts. The sizes have no flag.
  const sizes = JSON.stringify(moduleOf(cli, "backupPorts"));
  const shrink = `data:text/javascript,(await import(${sizes})).DEFAULT_SIZES.fileBytes = 8192`;
  const preload = RELEASES[release].level >= 4 ? ["--import", shrink] : [];
  const child = spawn(process.execPath, [...preload, cli, "backup", directory, ...flags]);
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (data) => (output += data));
  const end = (): bigint =>
    BigInt([...output.matchAll(/"timestamp":"(\d+)".*"gaps":0/g)].at(-1)?.[1] ?? 0);
  await eventually("the log has begun", () => end() > 0n);
  return async (ts) => {
    await eventually("the log has caught up", () => end() > ts);
    child.kill();
    await once(child, "close");
  };
}

/** Writes the same values again: a log segment with parts, and then one with expiry times. */
async function rewrite(txn: TxnClient): Promise<void> {
  for (const expires of [false, true]) {
    const pairs = PAIRS.filter(([key]) => (expiryOf(release, key) !== undefined) === expires);
    await txn.transaction(async (t) => {
      for (const [key, value] of pairs.slice(0, 60)) await put(t, key, value);
    });
  }
}

/** A data directory's `.gitignore` would keep its files out of the repository. */
const isKept = (path: string): boolean =>
  !/^lock\.|^space_placeholder|^\.gitignore$|\.(toml|log)$/.test(basename(path));

function writeEmbedded(name: "closed" | "killed", scratch: string): void {
  const entry = moduleOf(cli, "embedded");
  const program = `
    const { open } = await import(${JSON.stringify(entry)});
    const { client, close } = await open(${JSON.stringify(join(scratch, name))});
    const pairs = ${JSON.stringify(PAIRS.map((pair) => [...pair, expiryOf(release, pair[0])]))};
    for (const [key, value, until] of pairs) {
      // expireInMs allows only ten years.
      await client.transaction((t) =>
        until ? t.constructor.putUntil(t, key, Buffer.from(value), until) : t.put(key, value));
    }
    for (const [key] of pairs.slice(0, ${DELETED})) await client.delete(key);
    ${name === "closed" ? "await close()" : 'process.kill(process.pid, "SIGKILL")'};`;
  writeFileSync(join(scratch, "program.mjs"), program);
  const run = spawnSync(process.execPath, [join(scratch, "program.mjs")], { stdio: "inherit" });
  if (run.status !== (name === "closed" ? 0 : null)) fail(`the database "${name}" is incomplete`);
  const target = join(fixtureOf(release, "embedded"), name);
  rmSync(target, { recursive: true, force: true });
  cpSync(join(scratch, name), target, { recursive: true, filter: isKept });
}

if (RELEASES[release].level >= 3) {
  await withNodes(async ({ directory }) => {
    for (const name of ["closed", "killed"] as const) writeEmbedded(name, directory);
  });
}

if (releasesSince("0.12.0").includes(release)) {
  await withNodes(async ({ directory }) => {
    const source = join(directory, "collections");
    const facts = await writeCollections(await librariesOf(cli), source);
    const target = fixtureOf(release, "collections");
    rmSync(target, { recursive: true, force: true });
    cpSync(source, join(target, "data"), { recursive: true, filter: isKept });
    writeFileSync(join(target, "facts.json"), `${JSON.stringify(facts, undefined, 2)}\n`);
  });
}

if (releasesSince("0.13.0").includes(release)) {
  await withNodes(async ({ directory }) => {
    const [source, target] = [join(directory, "data"), fixtureOf(release, "index-kinds")];
    await writeArticles(await librariesOf(cli), source);
    rmSync(target, { recursive: true, force: true });
    cpSync(source, target, { recursive: true, filter: isKept });
  });
}

for (const kind of KINDS[release]) {
  await withNodes(async (nodes) => {
    const keyspace = kind === "keyspaces" ? KEYSPACE : undefined;
    const keyspaces = keyspace === undefined ? "" : `[keyspace]\npre-alloc = ["${keyspace}"]\n`;
    const member = await nodes.member("pd", memberToml(kind) + keyspaces);
    const store = await nodes.store("store", [member], storeToml(kind));
    await Promise.all([member.launch(cli), store.launch(cli)]);
    const cluster = new Cluster(ports, [member.address], "transactional", keyspace);
    const txn = new TxnClient(cluster);
    const raw = new RawClient(new Cluster(ports, [member.address], "raw", keyspace));
    const isTransactional = kind === "txn" || kind === "encrypted";
    const hasLevel2 = kind === "txn" && !isFirst;
    const hasLevel4 = kind === "txn" && RELEASES[release].level >= 4;
    const safePoint = await txn.timestamp();
    for (const [key, value] of kind === "keyspaces" ? PAIRS.slice(0, 2 * DELETED) : PAIRS) {
      if (!isTransactional) await raw.put(key, value, { ttlSeconds: TTL_SECONDS });
      if (kind !== "ttl") await txn.transaction((t) => put(t, key, value));
    }
    const stopFollowing =
      kind === "txn" && RELEASES[release].level >= 3 ? await follow(member) : undefined;
    const beforeDeletes = await txn.timestamp();
    let afterDeletes: bigint | undefined;
    const clusterId = await cluster.placement.clusterId(backoff());
    if (hasLevel2) backUp(member, "full");
    if (!isTransactional) await raw.deleteRange("key/", PAIRS[DELETED]![0]);
    else {
      if (hasLevel4) await rewrite(txn);
      for (const [key] of PAIRS.slice(0, DELETED)) await txn.transaction((t) => t.delete(key));
      if (stopFollowing) await stopFollowing((afterDeletes = await txn.timestamp()));
      if (hasLevel2)
        backUp(member, "incremental", "--base", join(fixtureOf(release, "backups"), "full"));
      if (hasLevel4) {
        const file = fixtureOf(release, "export.jsonl");
        rmSync(file, { force: true });
        execFileSync(process.execPath, [cli, "ctl", "export", file, "--pd", member.address]);
      }
      await leaveLocks(cluster, store);
    }
    if (hasLevel2) await splitAndMerge(cluster, member);
    if (!isFirst) await addPlacement(member.address);
    // 1,000 entries make a checkpoint of the catalog. The other clusters have none.
    const request = { header: RequestHeader.make({ clusterId }), safePoint };
    await Promise.all(
      Array.from({ length: isTransactional ? 1000 : 1 }, () =>
        transport.pd(member.address, { method: "UpdateGCSafePoint", request }, options),
      ),
    );
    await ports.clock.sleep(1000, undefined);
    const facts: Facts = {
      clusterId: Number(clusterId),
      writtenSeconds: Math.floor(Date.now() / 1000),
      safePoint: `${safePoint}`,
      beforeDeletes: `${beforeDeletes}`,
      ...(afterDeletes !== undefined && { afterDeletes: `${afterDeletes}` }),
      ...(!isFirst && { placement: await placementOf(member.address) }),
    };
    await Promise.all(nodes.all.map((node) => node.kill()));
    const target = fixtureOf(release, kind);
    rmSync(target, { recursive: true, force: true });
    cpSync(nodes.directory, target, {
      recursive: true,
      filter: isKept,
    });
    writeFileSync(join(target, "facts.json"), `${JSON.stringify(facts, undefined, 2)}\n`);
  });
}
transport.close();
ports.clock.close();
