/**
 * A Rutile cluster of separate processes on loopback: placement drivers, stores, and the means to
 * kill and restart each. Data and logs lie below one directory, so a restart finds what it left.
 */
import { mkdirSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { EMPTY_KEY } from "../../engine/base/bytes.ts";
import type { Program } from "./node.ts";
import { type Node, Nodes } from "./nodes.ts";
import { waitFor } from "./processes.ts";
import { regionOf } from "./region.ts";

export type { Node };

const patienceMs = 120_000;
/** What the placement driver aims for unless told otherwise. */
const MAX_REPLICAS = 3;

/** What to start. */
export interface ClusterPlan {
  /** Holds one directory and one log for each node; it must exist. */
  readonly directory: string;
  readonly pds: 1 | 3;
  readonly stores: number;
  /** Makes each of `stores` a node with `--stores`. */
  readonly storesPerNode?: number | "auto";
  /** The first start of such a node is without `--stores`. */
  readonly startsAlone?: boolean;
  /** Further stores, which are not started. */
  readonly spareStores?: number;
  /** A configuration file for the stores, as its text. */
  readonly storeConfig?: string;
  /** The same for the members of the placement driver. */
  readonly pdConfig?: string;
  /** Another program for each node's first start, so that a restart upgrades it. */
  readonly firstCli?: Program;
  /** Raises or lowers what the nodes log; `error` unless told. */
  readonly env?: Readonly<Record<string, string>>;
}

/** A started cluster. */
export interface Cluster {
  readonly pds: readonly Node[];
  readonly stores: readonly Node[];
  /** PD's client addresses, joined with commas, as every client takes them. */
  readonly endpoints: string;
  /** The store that serves at this address. Throws when it is none of ours. */
  storeAt(address: string): Node;
  /** Stops the stores, then PD. */
  stop(): Promise<void>;
}

/** Starts a cluster; waits until every node serves and the first region is replicated. */
export async function startCluster(plan: ClusterPlan): Promise<Cluster> {
  const { directory, storesPerNode, startsAlone = false } = plan;
  const nodes = new Nodes(directory, plan.env);
  const pds = await nodes.founders(numbered("pd", plan.pds), plan.pdConfig);
  const endpoints = pds.map(({ address }) => address).join(",");
  const stores: Node[] = [];
  const mostStores = storesPerNode === "auto" ? availableParallelism() : storesPerNode;
  for (const name of numbered("store", plan.stores + (plan.spareStores ?? 0)))
    stores.push(await nodes.store(name, pds, plan.storeConfig, mostStores));
  for (const { name } of nodes.all) mkdirSync(join(directory, name), { recursive: true });
  const addStoresFlag = (): void => {
    if (storesPerNode !== undefined)
      for (const { args } of stores) args.push(`--stores=${storesPerNode}`);
  };
  const stop = async (): Promise<void> => {
    await Promise.all(stores.map((store) => store.stop()));
    await Promise.all(pds.map((pd) => pd.stop()));
  };
  const storeAt = (address: string): Node => {
    const found = stores.find((store) => store.address === address);
    if (found === undefined) throw new Error(`no store of ours serves at ${address}`);
    return found;
  };
  try {
    if (!startsAlone) addStoresFlag();
    await Promise.all(pds.map((pd) => pd.start(plan.firstCli)));
    await Promise.all(stores.slice(0, plan.stores).map((store) => store.start(plan.firstCli)));
    if (startsAlone) addStoresFlag();
    await waitFor("the first region has all its replicas", patienceMs, async () => {
      // Only the leader answers.
      const views = await Promise.all(pds.map(({ address }) => regionOf(address, EMPTY_KEY)));
      const region = views.find((view) => view !== undefined);
      return region?.leader !== undefined && region.voters === Math.min(plan.stores, MAX_REPLICAS);
    });
  } catch (error) {
    await stop();
    throw error;
  }
  return { pds, stores, endpoints, storeAt, stop };
}

function numbered(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, index) => `${prefix}${index + 1}`);
}
