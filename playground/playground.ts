/**
 * The playground: a placement driver and some stores on this machine, each a process of its own
 * with its data and log below one directory, which is kept between runs.
 */
import { existsSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { join, resolve as resolvePath } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { startNode } from "./node-process.ts";
import type { NodeProcess } from "./node-process.ts";
import { TIDB_SETTINGS, TIDB_SUPERVISOR, tidbArguments, type TidbPlan } from "./tidb.ts";
import { DEFAULT_KEYSPACE } from "../engine/base/keyspace.ts";
import type { StoreRow } from "../engine/placement/admin/dashboard-types.ts";
import { machineBytes } from "../runtime/memory.ts";
import { STORE_DIRECTORY } from "../embedded/directory.ts";
import { useOf } from "../runtime/files/lock.ts";
import { isApiV2Directory } from "../runtime/files/raw-ttl.ts";
import { fetchText } from "../runtime/http/client.ts";
import type { Certificates } from "../runtime/network/tls.ts";
import { problemOf } from "../runtime/problem.ts";
import {
  adminCertificates,
  isSecureDirectory,
  prepareCertificates,
  securitySettings,
} from "./secure.ts";
import { makeDirectory } from "../runtime/files/directory.ts";

export interface PlaygroundPlan {
  readonly directory: string;
  readonly stores: number;
  readonly ports: Ports;
  readonly keyspaces?: readonly string[] | undefined;
  /** TLS, permissions, encryption at rest and redacted logs. */
  readonly secure?: boolean | undefined;
}

/** Every node listens on the loopback interface only. */
export interface Ports {
  readonly client: number;
  readonly peer: number;
  /** The first store's; the others' follow. */
  readonly store: number;
  readonly status: number;
}

/** The default ports of PD and TiKV. */
export const USUAL_PORTS: Ports = { client: 2379, peer: 2380, store: 20160, status: 20180 };

/** All ports from `base` on, one behind the other. */
export const portsFrom = (base: number, stores: number): Ports => ({
  client: base,
  peer: base + 1,
  store: base + 2,
  status: base + 2 + stores,
});

/** A step of the way that could not be taken; the message is a sentence for people. */
export class PlaygroundFailure extends Error {}

/** How many replicas a region gets, where there are enough stores. */
const REPLICAS = 3;
const MIN_STORE_MIB = 128;
const READY_WITHIN_MS = 60_000;
const TIDB = "tidb";
const TIDB_READY_WITHIN_MS = 300_000;
const LOOK_EVERY_MS = 50;

/** The stores share half of the machine, and leave the rest to TiDB and the user's programs. */
export const memorySetting = (stores: number): string =>
  `memory-usage-limit = "${Math.max(Math.floor(machineBytes() / 2 / stores / 2 ** 20), MIN_STORE_MIB)}MiB"`;

export class Playground {
  readonly plan: PlaygroundPlan;
  /** Whether the directory was there before. */
  readonly kept: boolean;
  /** Undefined for API version 1. A directory of version 2 keeps its version. */
  readonly keyspaces: readonly string[] | undefined;
  readonly scheme: "http" | "https";
  /** An administrator's, once a secure playground has started. */
  tls: Certificates | undefined;
  readonly #nodes: NodeProcess[] = [];
  /** Whether it has been asked to stop. */
  stopping = false;
  /** Told of a node that ended by itself while the playground was serving. */
  onLoss: ((node: NodeProcess) => void) | undefined;

  /**
   * Throws a `PlaygroundFailure` where the directory holds the data of more stores than are to be
   * started: their regions would wait for them. Else what the system says of the directory.
   */
  constructor(plan: PlaygroundPlan) {
    const { directory, stores } = plan;
    this.plan = plan;
    this.kept = existsSync(join(directory, "pd"));
    const wasV2 = isApiV2Directory(join(directory, "store-1"));
    this.keyspaces = plan.keyspaces ?? (wasV2 ? [DEFAULT_KEYSPACE] : undefined);
    const wasSecure = isSecureDirectory(directory);
    this.scheme = plan.secure === true || wasSecure ? "https" : "http";
    makeDirectory(directory);
    const found = readdirSync(directory).filter((name) => /^store-\d+$/.test(name));
    if (found.length <= stores) return;
    throw new PlaygroundFailure(
      `${directory} has the data of ${found.length} stores (${found.sort().join(", ")}): pass --stores ${found.length}, or use another directory`,
    );
  }

  get pdAddress(): string {
    return `127.0.0.1:${this.plan.ports.client}`;
  }

  get storeAddresses(): readonly string[] {
    return this.#each((i) => `127.0.0.1:${this.plan.ports.store + i}`);
  }

  get statusAddresses(): readonly string[] {
    return this.#each((i) => `127.0.0.1:${this.plan.ports.status + i}`);
  }

  /** Starts the placement driver and waits for its leader, then starts the stores. */
  async start(): Promise<void> {
    const { directory, ports, stores } = this.plan;
    const isV2 = this.keyspaces !== undefined;
    if (this.scheme === "https") {
      await prepareCertificates(directory).catch((error: unknown) => {
        throw new PlaygroundFailure(problemOf(error));
      });
      this.tls = adminCertificates(directory);
    }
    if (this.stopping) throw new PlaygroundFailure("the playground was stopped");
    this.#start("pd", [
      "pd-server",
      "--name=pd",
      ...this.#config("pd", isV2 ? [`keyspace.pre-alloc = ${JSON.stringify(this.keyspaces)}`] : []),
      `--data-dir=${join(directory, "pd")}`,
      `--client-urls=${this.scheme}://${this.pdAddress}`,
      `--peer-urls=${this.scheme}://127.0.0.1:${ports.peer}`,
      `--log-file=${join(directory, "pd")}.log`,
    ]);
    await this.#until("the placement driver elects a leader", async () =>
      this.#listening() && (await this.#get("/health")) !== undefined ? true : undefined,
    );
    await this.#refuseEmbeddedDatabase();
    for (const [i, address] of this.storeAddresses.entries()) {
      const name = `store-${i + 1}`;
      this.#start(name, [
        "tikv-server",
        ...this.#config(name, [
          memorySetting(stores),
          `backup.allowed-storage = ${JSON.stringify([resolvePath(directory, "backups")])}`,
          ...(isV2 ? ["storage.api-version = 2"] : []),
        ]),
        `--pd-endpoints=${this.pdAddress}`,
        `--addr=${address}`,
        `--status-addr=${this.statusAddresses[i] ?? ""}`,
        `--data-dir=${join(directory, name)}`,
        `--log-file=${join(directory, name)}.log`,
      ]);
    }
  }

  /** Waits until every region has all its replicas; returns their stores, region by region. */
  replicated(): Promise<readonly RegionReplicas[]> {
    const wanted = Math.min(REPLICAS, this.plan.stores);
    return this.#until(`every region has ${wanted} replica${wanted === 1 ? "" : "s"}`, async () => {
      if (!this.#listening()) return undefined;
      const regions = readRegions(await this.#get("/pd/api/v1/regions"));
      return isReplicated(regions, this.plan.stores) ? regions : undefined;
    });
  }

  /** A node's name, with the id under which the dashboard and `ctl` show its store. */
  async describe({ name }: NodeProcess): Promise<string> {
    const address = this.storeAddresses[Number(/^store-(\d+)$/.exec(name)?.[1]) - 1];
    if (address === undefined) return name;
    const rows = ((await this.#get("/dashboard/api/stores")) ?? []) as readonly StoreRow[];
    const id = rows.find((row) => row.address === address)?.id;
    return `${name} (${id === undefined ? "" : `store ${id} at `}${address})`;
  }

  get isRunning(): boolean {
    return this.#nodes.some((node) => node.ended() === undefined);
  }

  /** Starts TiDB and waits until it serves. Its first start creates the system tables. */
  async startTidb(plan: TidbPlan): Promise<void> {
    if (this.stopping) throw new PlaygroundFailure("the playground was stopped");
    const directory = join(this.plan.directory, TIDB);
    makeDirectory(directory);
    const args = [
      ...tidbArguments(plan, directory, this.pdAddress),
      ...this.#config(TIDB, [TIDB_SETTINGS]),
    ];
    this.#start(TIDB, args, TIDB_SUPERVISOR);
    const look = (): Promise<unknown> => this.#get("/status", `127.0.0.1:${plan.statusPort}`);
    await this.#until("TiDB serves", look, TIDB_READY_WITHIN_MS);
  }

  /**
   * Stops TiDB, then the stores, then the placement driver. False where a node did not end by
   * itself.
   */
  async stop(): Promise<boolean> {
    this.stopping = true;
    const tidb = this.#nodes.find(({ name }) => name === TIDB);
    const isTidbClean = (await tidb?.stop()) ?? true;
    const [pd, ...stores] = this.#nodes.filter((node) => node !== tidb);
    const clean = await Promise.all(stores.map((node) => node.stop()));
    clean.push((await pd?.stop()) ?? true);
    return isTidbClean && clean.every(Boolean);
  }

  /** New stores would wait for its only store, and `open` would then refuse it for good. */
  async #refuseEmbeddedDatabase(): Promise<void> {
    const { directory } = this.plan;
    const store = join(directory, STORE_DIRECTORY);
    if (!hasLog(store) || hasLog(join(directory, "store-1")) || useOf(store) !== undefined) return;
    // PD's own route would wait for reports of the store, which does not run.
    const rows = await this.#until("the placement driver lists its stores", () =>
      this.#get("/dashboard/api/stores"),
    );
    if ((rows as readonly unknown[]).length !== 1) return;
    throw new PlaygroundFailure(
      `${directory} holds an embedded database or a cluster of one store: use another directory, or start pd-server and tikv-server on its folders "pd" and "store"`,
    );
  }

  /** Writes the node's configuration file, and returns the flag for it. */
  #config(node: string, own: readonly string[] = []): readonly string[] {
    const { directory } = this.plan;
    const settings = this.tls === undefined ? own : [...own, ...securitySettings(directory, node)];
    if (settings.length === 0) return [];
    const file = resolvePath(directory, `${node}.toml`);
    writeFileSync(file, `${settings.join("\n")}\n`);
    return [`--config=${file}`];
  }

  #each(address: (index: number) => string): readonly string[] {
    return Array.from({ length: this.plan.stores }, (_, i) => address(i));
  }

  #start(name: string, args: readonly string[], script?: string): void {
    const node = startNode(
      name,
      args,
      (ended) => {
        if (!this.stopping) this.onLoss?.(ended);
      },
      script,
    );
    this.#nodes.push(node);
  }

  #listening(): boolean {
    return this.#nodes.every((node) => node.listening());
  }

  async #until<T>(
    what: string,
    look: () => Promise<T | undefined>,
    withinMs = READY_WITHIN_MS,
  ): Promise<T> {
    const deadline = performance.now() + withinMs;
    while (performance.now() < deadline) {
      const found = await look();
      if (this.stopping) throw new PlaygroundFailure("the playground was stopped");
      for (const node of this.#nodes) {
        const ended = node.ended();
        if (ended !== undefined) throw new PlaygroundFailure(`${node.name} ${ended}`);
      }
      if (found !== undefined) return found;
      await sleep(LOOK_EVERY_MS);
    }
    const seconds = withinMs / 1000;
    throw new PlaygroundFailure(
      `timed out after ${seconds} s waiting until ${what}; see the logs in ${this.plan.directory}`,
    );
  }

  /** A JSON page; undefined while the server does not answer with 200. */
  async #get(path: string, address = this.pdAddress): Promise<unknown> {
    try {
      // `fetch` refuses the ports that browsers block, and TiDB's status port is one of them.
      const call = { path, tls: this.tls, timeoutMs: 1000, maxBytes: 64 << 20 };
      const { status, text } = await fetchText(`${this.scheme}://${address}`, call);
      return status === 200 ? (JSON.parse(text) as unknown) : undefined;
    } catch {
      // The server is still starting.
      return undefined;
    }
  }
}

const hasLog = (path: string): boolean =>
  statSync(path, { throwIfNoEntry: false })?.isDirectory() === true &&
  readdirSync(path).some((name) => name.startsWith("log-"));

export interface RegionReplicas {
  readonly region: number;
  /** Stores of the voters that keep up with the leader. */
  readonly voters: readonly number[];
  /** The leader's store. */
  readonly leader: number | undefined;
}

interface PeerPage {
  readonly store_id: number;
  readonly role: number;
}

interface RegionsPage {
  readonly regions: readonly {
    readonly id: number;
    readonly peers: readonly PeerPage[];
    readonly pending_peers: readonly PeerPage[];
    readonly leader: PeerPage | null;
  }[];
}

/** A voter's `role` in `metapb.Peer`. */
const VOTER = 0;

export const isReplicated = (regions: readonly RegionReplicas[], stores: number): boolean =>
  regions.length > 0 &&
  regions.every(
    ({ leader, voters }) => leader !== undefined && voters.length >= Math.min(REPLICAS, stores),
  );

export function readRegions(page: unknown): readonly RegionReplicas[] {
  // The page is our own, written by `placement-status.ts`.
  const { regions } = (page ?? { regions: [] }) as RegionsPage;
  return regions.map(({ id, peers, pending_peers: pending, leader }) => ({
    region: id,
    voters: peers
      .filter(({ role, store_id: store }) => {
        return role === VOTER && pending.every((peer) => peer.store_id !== store);
      })
      .map(({ store_id: store }) => store),
    leader: leader?.store_id,
  }));
}
