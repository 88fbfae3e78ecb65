/**
 * The cluster of the partition test with every feature on: permissions, encryption at rest,
 * keyspaces and two stores in each node. Small trees and short intervals cause flushes,
 * compactions, key rotation, merges and garbage collection. Fewer Raft heartbeats save processor
 * time.
 */
import { randomBytes } from "node:crypto";
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  createAuthority,
  filesOf,
  issue,
  NODE_COMMON_NAME,
} from "../../../server/certificates/authority.ts";
import { waitFor } from "../../../bench/cluster/processes.ts";
import { hex, Key } from "../../../engine/base/bytes.ts";
import { keyspaceRange } from "../../../engine/base/keyspace.ts";
import { connectTxn, type TxnClient } from "../../../client/index.ts";
import type { PermissionsJson } from "../../../engine/access/json.ts";
import { ENDPOINTS, HOSTS, TlsCluster } from "../../rig/cluster/partitions/cluster.ts";
import { LIST_PREFIXES } from "../../rig/cluster/partitions/lists.ts";

/** The limit of every wait. Only a hang reaches it. */
export const PATIENCE_MS = 180_000;
export const PATIENT: { readonly timeoutMs: number } = { timeoutMs: PATIENCE_MS };

export const TENANTS = ["shop", "blog"] as const;
export type Tenant = (typeof TENANTS)[number];
/** `restored` takes the restores. */
export type Keyspace = Tenant | "restored";
const KEYSPACES: readonly Keyspace[] = [...TENANTS, "restored"];

/** The name that `TlsCluster` expects. */
const ADMIN = "client";
const GRANTS = {
  "shop-app": { access: "write", keyspace: "shop", prefix: "t" },
  "shop-bulk": { access: "write", keyspace: "shop", prefix: "large/" },
  "shop-reader": { access: "read", keyspace: "shop", prefix: "t1/" },
  "blog-app": { access: "write", keyspace: "blog", prefix: "t" },
} as const;
export type User = keyof typeof GRANTS | "admin";

/** Some regions hold the keys of two users. */
const SPLIT_KEYS = ["large/many/1000", ...LIST_PREFIXES.slice(1).map((prefix) => `${prefix}r`)];
const CLOCK_MODULE = new URL("wall-clock.js", import.meta.url);

const security = (masterKey: string): string => `
[security.permissions]
mode = "enforce"
admin-cn = ["${ADMIN}"]
[security.encryption]
data-encryption-method = "aes256-ctr"
data-key-rotation-period = "20s"
master-key = { type = "file", path = "${masterKey}" }
`;
const MEMBER_SETTINGS = `
tick-interval = "400ms"
election-interval = "2s"
[gc]
run-interval = "30s"
[schedule]
split-merge-interval = "1m"
leader-schedule-limit = 1
region-schedule-limit = 1
default-add-peer-limit = 60
default-remove-peer-limit = 60
`;
const STORE_SETTINGS = `
memory-usage-limit = "1GiB"
[raftstore]
raft-heartbeat-ticks = 5
raft-election-timeout-ticks = 20
[storage]
api-version = 2
reserve-space = "1MiB"
[storage.block-cache]
capacity = "32MiB"
[rocksdb.defaultcf]
write-buffer-size = "1MiB"
level0-file-num-compaction-trigger = 2
[raft-engine]
target-file-size = "2MiB"
purge-threshold = "16MiB"
`;

export class SoakCluster {
  readonly directory: string;
  readonly nodes: TlsCluster;
  /** The connection of `rutile` commands, as the administrator. */
  readonly env: Readonly<Record<string, string>>;
  readonly #ids = new Map<Keyspace, number>();

  private constructor(directory: string) {
    this.directory = directory;
    const certs = join(directory, "certs");
    const [ca, admin] = [join(certs, "ca.pem"), filesOf(certs, ADMIN)];
    const secure = security(this.newKey("master"));
    this.nodes = new TlsCluster(
      directory,
      { directory: certs, ca, ...filesOf(certs, "node") },
      {
        memberSettings: MEMBER_SETTINGS + secure,
        storeSettings: STORE_SETTINGS + secure,
        storeFlags: (host) => ({ stores: "2", "status-addr": `${host}:20180` }),
        env: (host) => ({
          NODE_OPTIONS: `${process.env["NODE_OPTIONS"] ?? ""} --import=${CLOCK_MODULE.href}`,
          SOAK_CLOCK: this.#clockOf(host),
        }),
      },
    );
    this.env = {
      RUTILE_PD: ENDPOINTS,
      RUTILE_CACERT: ca,
      RUTILE_CERT: admin.cert,
      RUTILE_KEY: admin.key,
    };
  }

  /** Makes the certificates and the network. No node runs yet. */
  static async prepare(directory: string): Promise<SoakCluster> {
    const [certs, plan] = [join(directory, "certs"), { days: 365, replace: false }];
    await createAuthority(certs, plan.days);
    await issue(certs, { ...plan, name: "node", commonName: NODE_COMMON_NAME, hosts: HOSTS });
    for (const name of [ADMIN, ...Object.keys(GRANTS)]) {
      await issue(certs, { ...plan, name, commonName: name, hosts: [] });
    }
    return new SoakCluster(directory);
  }

  async start(): Promise<void> {
    const { nodes } = this;
    for (const host of HOSTS) {
      this.#setClock(host, 0);
      nodes.start(host);
    }
    await nodes.replicated();
    for (const name of KEYSPACES) {
      await nodes.api("/keyspaces", { name }, 2);
      this.#ids.set(name, (await nodes.api<{ id: number }>(`/keyspaces/${name}`, undefined, 2)).id);
    }
    for (const [name, { prefix, ...rest }] of Object.entries(GRANTS)) {
      const grant = { ...rest, prefix: hex(Key(prefix)) };
      await nodes.api("/permissions", { action: "add-role", name });
      await nodes.api("/permissions", { action: "grant", name, grant });
      await nodes.api("/permissions", { action: "add-user", name, roles: [name] });
    }
    await waitFor("all stores have the policy", PATIENCE_MS, async () => {
      const { revision, stores } = await nodes.api<PermissionsJson>("/permissions");
      return stores.length === 6 && stores.every((store) => store.revision === revision);
    });
  }

  /** The placement driver merges these regions again after a minute. */
  split(): Promise<void> {
    return this.nodes.split(
      TENANTS.flatMap((tenant) => SPLIT_KEYS.map((key) => this.storedKey(tenant, key))),
    );
  }

  storedKey(keyspace: Keyspace, key: string): string {
    return keyspaceRange("transactional", this.#ids.get(keyspace)!).start + key;
  }

  /** The connection lasts until the process ends. */
  connect(user: User, keyspace: Keyspace): TxnClient {
    const { cert, key } = filesOf(join(this.directory, "certs"), user === "admin" ? ADMIN : user);
    const tls = { ca: this.nodes.tls.ca, cert: readFileSync(cert), key: readFileSync(key) };
    return connectTxn(ENDPOINTS, { keyspace, tls }).client;
  }

  /** Returns the path of a new encryption key. */
  newKey(name: string): string {
    const path = join(this.directory, `${name}.key`);
    writeFileSync(path, `${randomBytes(32).toString("hex")}\n`, { mode: 0o600 });
    return path;
  }

  /** Sets how far the host's wall clock is off, and waits until its node has read that time. */
  async stepClock(host: string, offsetMs: number): Promise<void> {
    this.#setClock(host, offsetMs);
    // A process that starts later has no step back to confirm.
    if (offsetMs === 0) return;
    await waitFor(`${host} reads its stepped clock`, PATIENCE_MS, async () =>
      Promise.resolve(readFileSync(`${this.#clockOf(host)}.seen`, "utf8") === String(offsetMs)),
    );
  }

  #setClock(host: string, offsetMs: number): void {
    const file = this.#clockOf(host);
    writeFileSync(`${file}.new`, String(offsetMs));
    renameSync(`${file}.new`, file);
  }

  #clockOf(host: string): string {
    return join(this.directory, `${host}.clock`);
  }
}
