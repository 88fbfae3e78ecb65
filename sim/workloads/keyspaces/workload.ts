/** One client in each of four keyspaces of a cluster with API version 2. */
import type { Key } from "../../../engine/base/bytes.ts";
import { DEFAULT_KEYSPACE } from "../../../engine/base/keyspace.ts";
import type { Cluster } from "../../../client/core/routing/cluster.ts";
import { readClock } from "../../clock/clock.ts";
import { collect, type CollectionPlan } from "../../../client/core/gc/collector.ts";
import {
  collectorScopes,
  regions,
  type WatchCall,
  type WatchReply,
} from "../../../engine/placement/index.ts";
import { keyspaceById } from "../../../engine/placement/keyspaces/keyspaces.ts";
import { isClientGcMark } from "../../../engine/placement/safe-point.ts";
import { type KeyspaceMeta, KeyspaceState } from "../../../engine/protocol/gen/keyspacepb.ts";
import { Op } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { isDecodable } from "../../../engine/region/borders.ts";
import { pickNamed } from "../../base/decisions/choices.ts";
import { seededDraws } from "../../base/decisions/decisions.ts";
import { pick, type Random } from "../../base/random.ts";
import { KeyspaceChecker, VERSIONED_KEYS } from "../../checkers/keyspaces.ts";
import { leaderOf, order } from "../../cluster/admin.ts";
import { clientState } from "../../cluster/client-state.ts";
import { CREATED_KEYSPACES, keyspaceId, useKeyspaces } from "../../cluster/keyspaces.ts";
import { installPlugins } from "../../kernel/machines/plugins.ts";
import { perRun } from "../../kernel/run-state.ts";
import { openStream } from "../../kernel/streams.ts";
import type { Client, World } from "../../kernel/world.ts";
import type { Audit } from "../../liveness/phase.ts";
import { asyncAudit, asyncClient } from "../async-client.ts";
import { askPd, attempt, send } from "../calls.ts";
import type { ClientContext, WorkloadDefinition } from "../definition.ts";
import { clearLocks, untilItSucceeds, untilItWorks } from "../leftovers.ts";
import { libraryOf } from "../library.ts";
import { Tenant, TENANT_PLUGINS } from "./tenant.ts";

const PRE_ALLOCATED = "three";
export const KEYSPACES: readonly string[] = [DEFAULT_KEYSPACE, ...CREATED_KEYSPACES, PRE_ALLOCATED];

const PLAN: CollectionPlan = { lifeTimeMs: 300, intervalMs: 300, longestMs: 60_000 };

type Operation = readonly [name: string, run: (random: Random, number: number) => Promise<void>];

/** The checker of each of `KEYSPACES`. */
const checkersOf = perRun((world): readonly KeyspaceChecker[] => {
  useKeyspaces(world, [PRE_ALLOCATED]);
  clientState(world).isTransactional = true;
  for (const store of world.stores) installPlugins(store, TENANT_PLUGINS);
  return KEYSPACES.map((keyspace) => new KeyspaceChecker(world, keyspace));
});

/** Orders the missing keyspaces. True if the leader has them all. */
export function createKeyspaces(world: World): boolean {
  const leader = leaderOf(world);
  if (leader?.state === undefined) return false;
  const { keyspaces } = leader.state.catalog;
  const missing = CREATED_KEYSPACES.map((name) => ({ name, id: keyspaceId(name) })).filter(
    ({ id }) => keyspaceById(keyspaces, id) === undefined,
  );
  for (const named of missing) {
    order(world, leader, {
      type: "keyspace",
      command: { type: "create", ...named, config: [], now: 0 },
    });
  }
  return missing.length === 0;
}

/** Runs the rounds that the leader's built-in collector would. */
export async function collectAll(world: World, cluster: Cluster): Promise<void> {
  const leader = leaderOf(world);
  if (leader?.state === undefined) return;
  const { wallMs } = readClock(leader.clock, world.timeUs);
  for (const scope of collectorScopes(leader.state, PLAN, wallMs))
    await collect(cluster, PLAN, undefined, scope);
}

/** The bank and the recorded and raw clients need API version 1, and cannot run beside it. */
export const TENANTS: WorkloadDefinition<{ readonly keyspaces?: boolean }> = {
  count: ({ keyspaces }) => (keyspaces === true ? KEYSPACES.length : 0),
  client: tenantClient,
  audit: keyspaceAudit,
  // Not drawn: keyspaces have a swarm of their own.
  features: { keyspaces: { chance: 0, happened: "keyspaces" } },
};

function tenantClient({ world, node, name, index, thinkUs }: ClientContext): Client {
  const [keyspace, checker] = [KEYSPACES[index]!, checkersOf(world)[index]!];
  return asyncClient(world, node, name, (ports, operate) => {
    const tenant = new Tenant(world, ports, keyspace, checker);
    const { cluster } = libraryOf(world, ports);
    const operations: readonly (readonly [weight: number, Operation])[] = [
      [6, ["raw put", (_, number) => tenant.putRaw(number)]],
      [4, ["raw scan", (random) => tenant.scanRaw(random)]],
      [1, ["plugin: put and list", (_, number) => tenant.callPlugin(number)]],
      [2, ["delete ranges", () => tenant.deleteRanges()]],
      [8, ["commit", (random, number) => tenant.commit(random, number)]],
      [2, ["set barrier", (random) => tenant.holdSnapshot(random)]],
      [2, ["delete barriers", () => tenant.deleteBarriers("own")]],
      [6, ["read the past", (random) => tenant.readPast(random)]],
      [2, ["collect", () => collectAll(world, cluster)]],
      [1, ["split", (random) => tenant.split(random)]],
    ];
    return operate(thinkUs, async (random, number) => {
      createKeyspaces(world);
      const [what, run] = pickNamed(random, "what", operations, ([named]) => named);
      await attempt({ world, name }, what, run(random, number + 1), "unknown");
    });
  });
}

/** Above the numbers of all clients' transactions. */
const FIRST_NUMBER = 1_000_000;
const WATCH_MS = 500;

/**
 * The last client of the keyspace workload. It reads every keyspace, then keeps a barrier in one
 * and waits until the old versions of all others are gone. At last it disables a keyspace.
 */
function keyspaceAudit(context: ClientContext): Audit {
  const { world, node } = context;
  const checkers = checkersOf(world);
  const random = seededDraws(world.decisions, "auditor");
  return asyncAudit(context, "starts", async (ports, audit) => {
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
      await untilItSucceeds(ports, () => endClientGc(world, cluster));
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
  });
}

/** After a step of a clock, the pause for a client's GC could outlast the run. */
async function endClientGc(world: World, cluster: Cluster): Promise<void> {
  const mark = leaderOf(world)?.state?.catalog.safePoints.barriers.find(isClientGcMark);
  if (mark !== undefined)
    await askPd(cluster, "DeleteGCBarrier", { keyspaceScope: undefined, barrierId: mark.id });
}

async function versionCount(tenant: Tenant): Promise<number> {
  const key = VERSIONED_KEYS[0] as Key;
  const { info } = await send(tenant.cluster, key, "MvccGetByKey", { key });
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
    const { error } = await send(cluster, startKey, "KvScan", {
      startKey,
      endKey,
      version,
      limit: 1,
      // The range may leave the region.
      pageBytes: 1,
    });
    tenant.checker.expect(
      isServed ? error === undefined : error?.abort.includes("api-version") === true,
      `a scan of API version 1 from ${startKey} to ${endKey} gives "${error?.abort ?? "no error"}"`,
    );
  }
}

/** Disables keyspace 1, and reads its state back. */
async function disable({ cluster, checker }: Tenant): Promise<void> {
  const keyspace = { case: "id", value: 1 } as const;
  const state = KeyspaceState.DISABLED;
  await askPd(cluster, "UpdateKeyspaceState", { keyspace, state });
  const one = await askPd(cluster, "LoadKeyspaceByID", { keyspace });
  const all = await askPd(cluster, "GetAllKeyspaces", { startKeyspace: undefined, limit: 0 });
  const startKeyspace = { case: "startId", value: 1 } as const;
  const page = await askPd(cluster, "GetAllKeyspaces", { startKeyspace, limit: 1 });
  const paged = page.keyspaces.map(({ name }) => name).join();
  checker.expect(paged === KEYSPACES[1], `the page after DEFAULT has ${paged}`);
  const names = all.keyspaces.map(({ name }) => name).join();
  checker.expect(names === KEYSPACES.join(), `PD lists the keyspaces ${names}`);
  checker.expect(one.keyspace?.state === state, "a change of state is lost");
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
