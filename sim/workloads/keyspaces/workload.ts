/** One client in each of four keyspaces of a cluster with API version 2. */
import { DEFAULT_KEYSPACE } from "../../../engine/base/keyspace.ts";
import { collect, type CollectionPlan } from "../../../engine/client/collector.ts";
import type { Cluster } from "../../../engine/client/cluster.ts";
import { collectorScopes } from "../../../engine/placement/index.ts";
import { keyspaceById } from "../../../engine/placement/keyspaces/keyspaces.ts";
import { KeyspaceChecker } from "../../checkers/keyspaces.ts";
import { pickNamed } from "../../decisions/choices.ts";
import { CREATED_KEYSPACES, keyspaceId, useKeyspaces } from "../../cluster/keyspaces.ts";
import { installPlugins } from "../../kernel/machines/plugins.ts";
import type { Client, World } from "../../kernel/world.ts";
import type { Random } from "../../random.ts";
import { asyncClient } from "../async-client.ts";
import { countOutcome } from "../../checkers/history.ts";
import { failureOf, libraryOf } from "../library.ts";
import { TENANT_PLUGINS } from "./plugin.ts";
import { Tenant } from "./tenant.ts";
import { leaderOf, order } from "../../cluster/admin.ts";

const PRE_ALLOCATED = "three";
export const KEYSPACES: readonly string[] = [DEFAULT_KEYSPACE, ...CREATED_KEYSPACES, PRE_ALLOCATED];

const PLAN: CollectionPlan = { lifeTimeMs: 300, intervalMs: 300, longestMs: 60_000 };

type Operation = readonly [name: string, run: (random: Random, number: number) => Promise<void>];

/** Returns the checker of each of `KEYSPACES`. */
export function addTenants(world: World, thinkUs: number): readonly KeyspaceChecker[] {
  useKeyspaces(world, [PRE_ALLOCATED]);
  for (const store of world.stores) installPlugins(store, TENANT_PLUGINS);
  return KEYSPACES.map((keyspace) => {
    const checker = new KeyspaceChecker(world, keyspace);
    world.clients.push(tenantClient(world, keyspace, checker, thinkUs));
    return checker;
  });
}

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
  const state = leaderOf(world)?.state;
  for (const scope of state === undefined ? [] : collectorScopes(state, PLAN))
    await collect(cluster, PLAN, undefined, scope);
}

function tenantClient(
  world: World,
  keyspace: string,
  checker: KeyspaceChecker,
  thinkUs: number,
): Client {
  const name = `client${world.clients.length + 1}`;
  return asyncClient(world, world.servers.length + world.clients.length, name, (ports, operate) => {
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
      const failure = await failureOf(run(random, number + 1));
      countOutcome(world, name, what, failure === undefined ? "ok" : "unknown");
    });
  });
}
