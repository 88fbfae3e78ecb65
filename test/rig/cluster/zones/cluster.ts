/** Three zones with a placement member and a store each, in network namespaces. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { memberArgs, type NodeFiles, storeArgs } from "../../../../bench/cluster/node.ts";
import { type ServerProcess, waitFor } from "../../../../bench/cluster/processes.ts";
import { Network } from "../namespaces/network.ts";
import type { RegionJson } from "../pd-api-cluster.ts";
import { Relay } from "./relay.ts";

export const ZONES: readonly string[] = ["a", "b", "c"];
/** The rules keep the leaders out of this zone. */
export const FAR_ZONE = "c";

const MANUAL = new URL("../../../../../docs/operate/scheduling.md", import.meta.url);
const [CLIENT_PORT, PEER_PORT, STORE_PORT] = [2379, 2380, 20160];
const PATIENCE_MS = 120_000;

interface StoreJson {
  readonly store: { readonly id: number; readonly labels: readonly { readonly value: string }[] };
}

export class ZoneCluster {
  readonly relay: Relay;
  /** By zone and command, as in `a tikv-server`: the latest process, and its arguments. */
  readonly #nodes = new Map<string, { process: ServerProcess; args: readonly string[] }>();
  readonly #network: Network;
  readonly #directory: string;

  constructor(directory: string) {
    this.#directory = directory;
    this.#network = new Network(directory);
    this.relay = new Relay(this.#network);
  }

  get endpoints(): string {
    return ZONES.map((zone) => this.#advertised(zone, CLIENT_PORT)).join(",");
  }

  get processes(): readonly ServerProcess[] {
    return [...this.#nodes.values()].map(({ process }) => process);
  }

  /** Returns when every region has its replicas. `storeSettings` is in TOML. */
  async startNodes(storeSettings: string): Promise<void> {
    for (const zone of ZONES) await this.relay.add(zone, [CLIENT_PORT, PEER_PORT, STORE_PORT]);
    for (const zone of ZONES) this.#startNodes(zone, storeSettings);
    await this.replicated();
  }

  /** Ends a node as `end` does, and starts it again once that has resolved. */
  async restart(
    zone: string,
    command: string,
    end: (process: ServerProcess) => Promise<unknown>,
  ): Promise<void> {
    const { process, args } = this.#nodes.get(`${zone} ${command}`)!;
    await end(process);
    this.#startNode(zone, args);
  }

  /** Stops the zone's processes, whose kernel goes on. Returns the function that resumes them. */
  freeze(zone: string): () => void {
    const pids = this.#network.pids(zone);
    for (const pid of pids) process.kill(pid, "SIGSTOP");
    return () => pids.forEach((pid) => process.kill(pid, "SIGCONT"));
  }

  /** The advertised addresses of the zone's member and store. */
  addressesOf(zone: string): readonly string[] {
    return [CLIENT_PORT, STORE_PORT].map((port) => this.#advertised(zone, port));
  }

  /** Returns when the manual's placement rules are in effect. */
  async start(storeSettings: string): Promise<void> {
    await this.startNodes(storeSettings);
    const [, bundle = ""] = /```json\n([^`]*"geo"[^`]*)```/.exec(readFileSync(MANUAL, "utf8"))!;
    await this.api("config/placement-rule/geo", JSON.parse(bundle) as object);
    await this.replicated(FAR_ZONE);
  }

  /** Waits until every region has three current voters, and a leader that is not in `avoided`. */
  replicated(avoided?: string): Promise<void> {
    return waitFor("every region has three current voters and a leader", PATIENCE_MS, async () => {
      const { regions } = await this.api<{ regions: RegionJson[] }>("regions");
      const isWhole = ({ peers, pending_peers }: RegionJson): boolean =>
        pending_peers.length === 0 &&
        peers.filter((peer) => peer.role_name === "Voter").length === ZONES.length;
      const zones = await this.leaderZones();
      const isLed = zones.every((zone) => zone !== undefined && zone !== avoided);
      return regions.length > 0 && regions.every(isWhole) && isLed;
    });
  }

  /** For each region, as the placement driver last heard. */
  async leaderZones(): Promise<(string | undefined)[]> {
    const { regions } = await this.api<{ regions: RegionJson[] }>("regions");
    const { stores } = await this.api<{ stores: StoreJson[] }>("stores");
    const zones = new Map(stores.map(({ store }) => [store.id, store.labels[0]!.value]));
    return regions.map(({ leader }) => zones.get(leader?.store_id ?? 0));
  }

  /** Moves the placement driver's leader to the zone of the first region's, and returns that. */
  async gatherLeaders(): Promise<string> {
    let zone: string | undefined;
    await waitFor("both leaders are in one zone", PATIENCE_MS, async () => {
      [zone] = await this.leaderZones();
      if ((await this.api<{ name: string }>("leader")).name === zone) return true;
      await this.api(`leader/transfer/${zone}`, {});
      return false;
    });
    return zone!;
  }

  /** Calls the member of the far zone, which is never lost, without the relay. */
  async api<T>(path: string, body?: object): Promise<T> {
    const request = body && { method: "POST", body: JSON.stringify(body) };
    const response = await fetch(`http://${FAR_ZONE}:${CLIENT_PORT}/pd/api/v1/${path}`, request);
    const text = await response.text();
    assert.ok(response.ok, `${path}: ${text}`);
    return JSON.parse(text) as T;
  }

  #startNodes(zone: string, storeSettings: string): void {
    const peerUrl = (of: string): string => `http://${this.#advertised(of, PEER_PORT)}`;
    const founders = new Map(ZONES.map((name) => [name, peerUrl(name)]));
    const urls = { client: `http://${zone}:${CLIENT_PORT}`, peer: `http://${zone}:${PEER_PORT}` };
    const member = [
      ...memberArgs(zone, urls, this.#files(`${zone}-pd`, ""), founders),
      `--advertise-client-urls=http://${this.#advertised(zone, CLIENT_PORT)}`,
      `--advertise-peer-urls=${peerUrl(zone)}`,
    ];
    const files = this.#files(`${zone}-store`, storeSettings);
    const store = storeArgs(`${zone}:${STORE_PORT}`, this.endpoints, files, {
      "advertise-addr": this.#advertised(zone, STORE_PORT),
      labels: `zone=${zone}`,
    });
    for (const args of [member, store]) this.#startNode(zone, [...args, "--insecure"]);
  }

  #startNode(zone: string, args: readonly string[]): void {
    this.#nodes.set(`${zone} ${args[0]}`, { process: this.#network.start(zone, args), args });
  }

  #advertised(zone: string, port: number): string {
    return `${this.relay.addressOf(zone)}:${port}`;
  }

  #files(name: string, toml: string): NodeFiles {
    const data = join(this.#directory, name);
    writeFileSync(`${data}.toml`, toml);
    return { "data-dir": data, config: `${data}.toml` };
  }
}
