/**
 * The last client of the keyspace workload. It reads every keyspace, then keeps a barrier in one
 * and waits until the old versions of all others are gone. At last it disables a keyspace.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import { type Cluster, REPEATABLE } from "../../../engine/client/cluster.ts";
import { regions, type WatchCall, type WatchReply } from "../../../engine/placement/index.ts";
import { type KeyspaceMeta, KeyspaceState } from "../../../engine/protocol/gen/keyspacepb.ts";
import { Op, ScanRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { isDecodable } from "../../../engine/region/borders.ts";
import { type KeyspaceChecker, VERSIONED_KEYS } from "../../checkers/keyspaces.ts";
import { seededDraws } from "../../decisions/decisions.ts";
import type { World } from "../../kernel/world.ts";
import { AUDITOR } from "../../kernel/names.ts";
import { pick } from "../../random.ts";
import { openStream } from "../../kernel/streams.ts";
import { asyncClient } from "../async-client.ts";
import { clearLocks, untilItSucceeds, untilItWorks } from "../leftovers.ts";
import { libraryOf } from "../library.ts";
import { Tenant } from "./tenant.ts";
import { collectAll, createKeyspaces, KEYSPACES } from "./workload.ts";
import { leaderOf, order } from "../../cluster/admin.ts";
import type { Audit } from "../../liveness/phase.ts";

/** Above the numbers of all clients' transactions. */
const FIRST_NUMBER = 1_000_000;
const WATCH_MS = 500;

export function keyspaceAudit(
  world: World,
  node: number,
  checkers: readonly KeyspaceChecker[],
): Audit {
  const random = seededDraws(world.decisions, "auditor");
  const client = asyncClient(world, node, AUDITOR, async (ports) => {
    const { cluster } = libraryOf(world, ports);
    const tenants = KEYSPACES.map((name, i) => new Tenant(world, ports, name, checkers[i]!));
    const held = pick(random, tenants);
    const others = tenants.filter((tenant) => tenant !== held);
    const each = <T>(some: readonly Tenant[], run: (tenant: Tenant) => Promise<T>): Promise<T[]> =>
      Promise.all(some.map((tenant) => untilItSucceeds(ports, () => run(tenant))));
    await untilItWorks(ports, async () => createKeyspaces(world));
    await clearLocks(world, ports, cluster, audit);
    audit.doing = "reads and writes every keyspace";
    await each(tenants, (tenant) => tenant.scanRaw(random));
    await each(tenants, (tenant) => tenant.holdSnapshot(random));
    await each(tenants, (tenant) => tenant.commit(random, FIRST_NUMBER));
    audit.doing = "waits for GC in the keyspaces without a barrier";
    await untilItWorks(ports, async () => {
      await each(others, (tenant) => tenant.deleteBarriers("all"));
      await untilItSucceeds(ports, () => collectAll(world, cluster));
      return (await each(others, versionCount)).every((count) => count === 1);
    });
    await each([held], (tenant) => tenant.readPast(random));
    audit.doing = "sends requests of API version 1";
    await untilItSucceeds(ports, () => checkVersion1(cluster, held));
    audit.doing = "disables a keyspace";
    await each([held], disable);
    await untilItWorks(ports, () => watchesChange(world, node, held));
    await clearLocks(world, ports, cluster, audit);
    const known = world.members.flatMap(({ state }) => (state === undefined ? [] : regions(state)));
    held.checker.expect(
      known.every(({ region }) => isDecodable(region.startKey)),
      "a region border is not an encoded key",
    );
    audit.done = true;
  });
  const audit: Audit = { client, doing: "starts", done: false, seen: new Map() };
  return audit;
}

async function versionCount(tenant: Tenant): Promise<number> {
  const key = VERSIONED_KEYS[0] as Key;
  const { info } = await tenant.cluster.send(tenant.backoff(), key, REPEATABLE, (context) => ({
    method: "MvccGetByKey",
    request: { context, key },
  }));
  return info?.writes.filter(({ type }) => type === Op.Put).length ?? 0;
}

/** Without a keyspace, only TiDB's keys are served. */
async function checkVersion1(cluster: Cluster, tenant: Tenant): Promise<void> {
  const version = await cluster.placement.timestamp(tenant.backoff());
  for (const [startKey, endKey, isServed] of [
    ["t1", "t2", true],
    ["m", "n", true],
    ["t", "y", false],
    ["x", "y", false],
  ] as [Key, Key, boolean][]) {
    const { error } = await cluster.send(tenant.backoff(), startKey, REPEATABLE, (context) => ({
      method: "KvScan",
      request: ScanRequest.make({ context, startKey, endKey, version, limit: 1 }),
    }));
    tenant.checker.expect(
      isServed ? error === undefined : error?.abort.includes("api-version") === true,
      `a scan of API version 1 from ${startKey} to ${endKey} gives "${error?.abort ?? "no error"}"`,
    );
  }
}

/** Disables keyspace 1, and reads its state back. */
async function disable(tenant: Tenant): Promise<void> {
  const { placement } = tenant.cluster;
  const keyspace = { case: "id", value: 1 } as const;
  const state = KeyspaceState.DISABLED;
  await placement.call(tenant.backoff(), "UpdateKeyspaceState", (header) => ({
    method: "UpdateKeyspaceState",
    request: { header, keyspace, state },
  }));
  const one = await placement.call(tenant.backoff(), "LoadKeyspaceByID", (header) => ({
    method: "LoadKeyspaceByID",
    request: { header, keyspace },
  }));
  const all = await placement.call(tenant.backoff(), "GetAllKeyspaces", (header) => ({
    method: "GetAllKeyspaces",
    request: { header, startKeyspace: undefined, limit: 0 },
  }));
  const page = await placement.call(tenant.backoff(), "GetAllKeyspaces", (header) => ({
    method: "GetAllKeyspaces",
    request: { header, startKeyspace: { case: "startId", value: 1 }, limit: 1 },
  }));
  const paged = page.keyspaces.map(({ name }) => name).join();
  tenant.checker.expect(paged === KEYSPACES[1], `the page after DEFAULT has ${paged}`);
  const names = all.keyspaces.map(({ name }) => name).join();
  tenant.checker.expect(names === KEYSPACES.join(), `PD lists the keyspaces ${names}`);
  tenant.checker.expect(one.keyspace?.state === state, "a change of state is lost");
}

/**
 * Whether a watch shows all keyspaces, and a config change that is ordered after its first reply.
 */
async function watchesChange(world: World, node: number, { cluster }: Tenant): Promise<boolean> {
  const leader = leaderOf(world);
  if (leader === undefined) return false;
  const mark = `${world.timeUs}`;
  const command = { type: "edit_config", id: 1, config: [["audit", mark]], expected: [] } as const;
  const seen = new Map<string, KeyspaceMeta>();
  const call: WatchCall = { method: "WatchKeyspaces", request: { header: undefined } };
  const stream = openStream<WatchCall, WatchReply>(world, node, leader, call, {
    message({ method, response }, readNext) {
      if (seen.size === 0) order(world, leader, { type: "keyspace", command });
      if (method === "WatchKeyspaces")
        for (const meta of response.keyspaces) seen.set(meta.name, meta);
      readNext();
    },
    ended: () => undefined,
  });
  await cluster.ports.clock.sleep(WATCH_MS, undefined);
  stream.cancel();
  return seen.size === KEYSPACES.length && seen.get(KEYSPACES[1]!)?.config.get("audit") === mark;
}
