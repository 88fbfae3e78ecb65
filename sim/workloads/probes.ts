/**
 * What every auditor of transactions asks of a cluster that has recovered: each region commits, and
 * each of its replicas comes to read what was committed without asking its leader.
 */
import { EMPTY_KEY, escaped, type Key, keyToBytes } from "../../engine/base/bytes.ts";
import { encodeMemcomparable } from "../../engine/base/memcomparable.ts";
import type { Timestamp } from "../../engine/base/timestamp.ts";
import type { Cluster } from "../../client/core/routing/cluster.ts";
import type { Ports } from "../../client/core/ports.ts";
import type { Peer, Region } from "../../engine/protocol/gen/metapb.ts";
import { passed } from "../checkers/verdict.ts";
import { leftOutOf } from "../cluster/left-out.ts";
import { contextOf } from "../cluster/replicas.ts";
import type { World } from "../kernel/world.ts";
import type { Audit } from "../liveness/phase.ts";
import { backoffOf, callOf, commit } from "./calls.ts";
import { untilItSucceeds, untilItWorks } from "./leftovers.ts";
import { type Library, PATIENCE } from "./library.ts";

const PROBE = keyToBytes("probe" as Key);

/**
 * Commits in every region first, and then reads all that from each replica, as settled timestamps
 * move on for all regions at once. `audit` tells where it is.
 */
export async function probeRegions(
  world: World,
  ports: Ports,
  library: Library,
  audit: Audit,
): Promise<void> {
  const keys: Key[] = [];
  let start = EMPTY_KEY;
  do {
    const key = `${start}\0probe` as Key;
    audit.doing = `commits in the region of key "${escaped(start)}"`;
    start = await commitIn(ports, library, key);
    passed(world, "convergence");
    keys.push(key);
  } while (start !== EMPTY_KEY);
  if (world.stores.some(({ config }) => config.resolveMs === 0)) return;
  audit.doing = "asks for a timestamp";
  const version = await untilItSucceeds(ports, () => library.txn.timestamp(PATIENCE));
  for (const key of keys) {
    const probe = { key, version };
    await untilItSucceeds(ports, () => readEverywhere(world, ports, library.cluster, probe, audit));
    passed(world, "convergence");
  }
}

/** Writes `key`, and gives the end of its region. */
async function commitIn(ports: Ports, { cluster, txn }: Library, key: Key): Promise<Key> {
  await untilItSucceeds(ports, () => commit(txn, [[key, PROBE]]));
  const { end } = await untilItSucceeds(ports, () => cluster.locate(backoffOf(cluster), key));
  return end;
}

interface Probe {
  readonly key: Key;
  readonly version: Timestamp;
}

/** Until every replica knows that nothing can change any more at the probe's version. */
async function readEverywhere(
  world: World,
  ports: Ports,
  cluster: Cluster,
  probe: Probe,
  audit: Audit,
): Promise<void> {
  // Where a store is no more, and no other can take its place, its peer stays a member.
  const isThere = ({ storeId }: Peer): boolean =>
    world.stores.some((store) => store.id === storeId && !leftOutOf(world).has(store));
  await untilItWorks(ports, async () => {
    const place = encodeMemcomparable(probe.key);
    const route = await cluster.placement.region(backoffOf(cluster), place);
    if (route === undefined) return false;
    for (const peer of route.region.peers) {
      if (!isThere(peer)) continue;
      const problem = await readStale(cluster, route.region, peer, probe);
      if (problem === undefined) continue;
      audit.doing = `waits for peer ${peer.id} of region ${route.region.id}: ${problem}`;
      return false;
    }
    return true;
  });
}

/** Asks one replica; gives what was in the way, in words. */
async function readStale(
  cluster: Cluster,
  region: Region,
  peer: Peer,
  { key, version }: Probe,
): Promise<string | undefined> {
  const [{ placement }, backoff] = [cluster, backoffOf(cluster)];
  const clusterId = await placement.clusterId(backoff);
  const store = await placement.store(backoff, peer.storeId);
  const context = contextOf(region, peer, { clusterId, staleRead: true });
  const call = callOf("KvGet", context, { key, version });
  const options = { timeoutMs: PATIENCE.timeoutMs, signal: undefined };
  // Each command of an operator has its own connections.
  cluster.ports.transport.reconnect?.(store?.address ?? "");
  const answer = await cluster.ports.transport.tikv(store?.address ?? "", call, options);
  if (!answer.ok) return answer.message;
  if (answer.reply.method !== "KvGet") return "it answers something else";
  const { regionError, error } = answer.reply.response;
  if (regionError !== undefined) return regionError.message;
  return error && "the key is locked";
}
