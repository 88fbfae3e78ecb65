/**
 * A placement driver and a store, or more, in this process, on ports that were free a moment ago.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePort } from "../../../bench/cluster/ports.ts";
import { pdSettings } from "../../../server/config/pd.ts";
import type { PdFile } from "../../../server/config/pd.ts";
import { tikvSettings } from "../../../server/config/tikv.ts";
import type { TikvFile } from "../../../server/config/tikv.ts";
import type { Logger } from "../../../runtime/log.ts";
import type { RunningNode, Started } from "../../../server/node/node.ts";
import { startPdServer } from "../../../server/node/pd-server.ts";
import { startTikvServer } from "../../../server/node/tikv-server.ts";
import { eventually } from "../runtime/eventually.ts";

export interface SmallCluster {
  /** Where the first member of the placement driver serves clients, as `host:port`. */
  readonly pd: string;
  /** The first of them. */
  readonly store: RunningNode;
  /** Starts another store, with a directory of its own. */
  add(name: string, port?: number, file?: TikvFile): Promise<RunningNode>;
  readonly members: readonly RunningNode[];
  stopNode(node: RunningNode): Promise<void>;
  /** Ends all and removes what they have written. */
  stop(): Promise<void>;
}

/** What the two configuration files say, and how many members the placement driver has. */
export interface SmallPlan {
  readonly pd?: PdFile;
  readonly tikv?: TikvFile;
  readonly members?: number;
  readonly log?: Logger["log"];
  /** Called when a store ends by itself. By default that throws. */
  readonly storeFailed?: (reason: string) => void;
}

/** Far below the free space of any host, so that PD never finds a store short of space. */
const CAPACITY: TikvFile = { "raftstore.capacity": 2 ** 30 };

const failed = (reason: string): void => {
  throw new Error(reason);
};

const node = (started: Started): RunningNode => {
  if (!started.ok) throw new Error(started.detail);
  return started.node;
};

/** Resolves when the first store is ready. */
export async function startSmallCluster(plan: SmallPlan = {}): Promise<SmallCluster> {
  const logger: Logger = { log: plan.log ?? (() => undefined), close: () => undefined };
  const directory = mkdtempSync(join(tmpdir(), "rutile-cluster-"));
  const scheme = plan.pd?.["security.cert-path"] === undefined ? "http" : "https";
  const names = Array.from({ length: plan.members ?? 1 }, (_, i) => `pd${i}`);
  const members: { readonly name: string; readonly client: string; readonly peer: string }[] = [];
  for (const name of names) {
    const [client, peer] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
    members.push({ name, client, peer });
  }
  const initialCluster = members.map(({ name, peer }) => `${name}=${scheme}://${peer}`).join(",");
  const nodes: RunningNode[] = [];
  for (const { name, client, peer } of members) {
    const dataDir = join(directory, name);
    const clientUrls = [`${scheme}://${client}`];
    const peerUrls = [`${scheme}://${peer}`];
    const flags = { name, dataDir, clientUrls, peerUrls, initialCluster };
    const seeds = { seed: nodes.length + 1, clusterIdSeed: 1n };
    const settings = pdSettings(flags, plan.pd ?? {}, seeds);
    if (!settings.ok) throw new Error(settings.detail);
    nodes.push(node(await startPdServer(settings.value, logger, failed)));
  }
  const pdEndpoints = members.map(({ client }) => `${scheme}://${client}`);
  const add = async (name: string, port = 0, file: TikvFile = {}): Promise<RunningNode> => {
    const statusAddr = { host: "127.0.0.1", port: 0 };
    const dataDir = join(directory, name);
    const flags = { pdEndpoints, addr: { ...statusAddr, port }, statusAddr, dataDir };
    const settings = tikvSettings(flags, { ...CAPACITY, ...plan.tikv, ...file }, nodes.length);
    if (!settings.ok) throw new Error(settings.detail);
    const store = node(
      await startTikvServer(settings.settings, logger, plan.storeFailed ?? failed),
    );
    nodes.unshift(store);
    return store;
  };
  const running = [...nodes];
  const stopNode = (one: RunningNode): Promise<void> =>
    nodes.splice(nodes.indexOf(one), 1)[0]!.stop();
  const store = await add("store");
  const stop = async (): Promise<void> => {
    for (const each of nodes) await each.stop();
    rmSync(directory, { recursive: true });
  };
  let answer = "";
  const isReady = async (): Promise<boolean> => {
    answer = (await store.page!("/ready")).body;
    return answer === "ready\n";
  };
  await eventually("the store is ready", isReady).catch(async (cause: unknown) => {
    await stop();
    throw new Error(`the small cluster did not start: ${answer}`, { cause });
  });
  return { pd: members[0]?.client ?? "", store, add, members: running, stopNode, stop };
}
