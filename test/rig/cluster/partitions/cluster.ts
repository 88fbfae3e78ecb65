/** Three placement members and three stores with TLS, each on its own host. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { memberArgs, storeArgs } from "../../../../bench/cluster/node.ts";
import { type ServerProcess, waitFor } from "../../../../bench/cluster/processes.ts";
import type { Key } from "../../../../engine/base/bytes.ts";
import { encodeMemcomparable } from "../../../../engine/base/memcomparable.ts";
import { fetchText } from "../../../../runtime/http/client.ts";
import type { Certificates } from "../../runtime/certificates.ts";
import { Network } from "../namespaces/network.ts";
import type { RegionJson } from "../pd-api-cluster.ts";

export const MEMBERS: readonly string[] = ["pd1", "pd2", "pd3"];
export const STORES: readonly string[] = ["store1", "store2", "store3"];
export const HOSTS: readonly string[] = [...MEMBERS, ...STORES];
export const ENDPOINTS: string = MEMBERS.map((host) => `${host}:2379`).join(",");

const peerUrl = (host: string): string => `https://${host}:2380`;
const FOUNDERS = new Map(MEMBERS.map((host) => [host, peerUrl(host)]));

/** What differs from the default settings. */
export interface Additions {
  /** In TOML, with a final newline. */
  readonly memberSettings?: string;
  readonly storeSettings?: string;
  readonly storeFlags?: (host: string) => Readonly<Record<string, string>>;
  readonly env?: (host: string) => Readonly<Record<string, string>>;
}

export class TlsCluster {
  readonly network: Network;
  readonly processes: Map<string, ServerProcess> = new Map();
  readonly tls: { ca: string; cert: string; key: string };
  readonly #directory: string;
  readonly #additions: Additions;

  constructor(
    directory: string,
    certificates: Omit<Certificates, "remove">,
    additions: Additions = {},
  ) {
    this.#additions = additions;
    this.network = new Network(directory);
    this.#directory = directory;
    const pem = (name: string): string => readFileSync(join(certificates.directory, name), "utf8");
    this.tls = { ca: pem("ca.pem"), cert: pem("client.pem"), key: pem("client-key.pem") };
    const { ca, cert, key } = certificates;
    const security = `[security]\ncert-path = "${cert}"\nkey-path = "${key}"\n`;
    const { memberSettings = "", storeSettings = "" } = additions;
    writeFileSync(
      join(directory, "pd.toml"),
      `${memberSettings}${security}cacert-path = "${ca}"\n`,
    );
    writeFileSync(join(directory, "store.toml"), `${storeSettings}${security}ca-path = "${ca}"\n`);
  }

  start(host: string): void {
    const isMember = MEMBERS.includes(host);
    const config = join(this.#directory, isMember ? "pd.toml" : "store.toml");
    const files = { config, "data-dir": join(this.#directory, host) };
    const args = isMember
      ? memberArgs(host, { client: `https://${host}:2379`, peer: peerUrl(host) }, files, FOUNDERS)
      : storeArgs(`${host}:20160`, ENDPOINTS, files, this.#additions.storeFlags?.(host));
    this.processes.set(
      host,
      this.network.start(host, args, { RUTILE_INSECURE: "1", ...this.#additions.env?.(host) }),
    );
  }

  async split(keys: readonly string[]): Promise<void> {
    await this.api("/regions/split", { split_keys: keys.map(hexOf) });
  }

  /** Waits until every region has three voters, none of them behind. */
  replicated(): Promise<void> {
    return waitFor("every region has three current voters", 120_000, async () => {
      const { regions } = await this.api<{ regions: RegionJson[] }>("/regions");
      const isWhole = ({ peers, pending_peers }: RegionJson): boolean =>
        pending_peers.length === 0 &&
        peers.filter((peer) => peer.role_name === "Voter").length === 3;
      return regions.length > 0 && regions.every(isWhole);
    });
  }

  async placementLeader(): Promise<string> {
    return (await this.api<{ name: string }>("/leader")).name;
  }

  /** The host that leads the region of `key`, as the placement driver last heard. */
  async regionLeader(key: string): Promise<string> {
    let id: number | undefined;
    await waitFor(`the leader of ${key} is known`, 120_000, async () => {
      const { regions } = await this.api<{ regions: RegionJson[] }>("/regions");
      id = regions.findLast(({ start_key }) => start_key <= hexOf(key))?.leader?.store_id;
      return id !== undefined;
    });
    const { store } = await this.api<{ store: { address: string } }>(`/store/${id}`);
    return store.address.split(":")[0]!;
  }

  /** Tries the members in turn until one answers 200. */
  async api<T>(path: string, body?: object, version: 1 | 2 = 1): Promise<T> {
    let reply = "";
    let attempt = 0;
    await waitFor(`${path} answers`, 120_000, async () => {
      const { status, text } = await fetchText(`https://${MEMBERS[attempt++ % 3]}:2379`, {
        method: body === undefined ? "GET" : "POST",
        path: `/pd/api/v${version}${path}`,
        body: JSON.stringify(body),
        tls: this.tls,
        timeoutMs: 20_000,
        maxBytes: 64 << 20,
      });
      reply = text;
      // An earlier attempt may have created it.
      return status === 200 || (attempt > 1 && reply.includes("exists"));
    });
    return JSON.parse(reply) as T;
  }
}

export const hexOf = (key: string): string =>
  Buffer.from(encodeMemcomparable(key as Key), "latin1")
    .toString("hex")
    .toUpperCase();
