/**
 * The settings of a store: its flags, its configuration file and the defaults, in that order.
 */
import type { StoreConfig } from "../../engine/store/index.ts";
import { formatAddress, isUnspecified, parseAddress } from "../../runtime/network/address.ts";
import type { Address } from "../../runtime/network/address.ts";
import type { NodeTls } from "../../runtime/network/tls.ts";
import { allProblems } from "./bounds.ts";
import type { Label } from "./kinds.ts";
import { logSettings } from "./log.ts";
import type { LogFlags, LogSettings } from "./log.ts";
import { readSecurity } from "./security.ts";
import type { Security } from "./security.ts";
import { storeProblem, storeSettings } from "./store.ts";
import { TIKV_SETTINGS, type TikvFile } from "./tikv-schema.ts";
import { brProblem } from "./br.ts";
import { defaultsOf } from "./setting.ts";
import { type PermissionSettings, permissionSettings } from "./permissions.ts";
import type { PermissionsConfig } from "../../engine/store/types.ts";

export { TIKV_VERSION } from "./store.ts";
export { TIKV_SCHEMA } from "./tikv-schema.ts";
export type { TikvFile } from "./tikv-schema.ts";
import { encryptionSettings } from "./encryption.ts";
import type { EncryptionConfig } from "../../engine/storage/encryption/keys.ts";
import { protectionProblem, protectionWarnings } from "./warnings.ts";

const DEFAULTS = defaultsOf(TIKV_SETTINGS);

/** Flags, which override the file. */
export interface TikvFlags extends LogFlags {
  readonly pdEndpoints?: readonly string[];
  readonly addr?: Address;
  readonly advertiseAddr?: Address;
  readonly statusAddr?: Address;
  readonly advertiseStatusAddr?: Address;
  readonly dataDir?: string;
  readonly labels?: readonly Label[];
  readonly capacity?: number;
  /** Set by a supervisor, for stores that share a file system. */
  readonly storesOnDisk?: number;
  /** Set by a supervisor too. */
  readonly storesInNode?: number;
}

export interface TikvSettings extends LogSettings {
  /** As `host:port`. */
  readonly pdEndpoints: readonly string[];
  readonly addr: Address;
  readonly statusAddr: Address;
  readonly dataDir: string;
  /** Set by the command, if `--stores auto` would run more stores than the node has. */
  readonly mayAddStores?: boolean;
  /** For clients, stores and the placement driver. Undefined without TLS. */
  readonly tls: NodeTls | undefined;
  /** Undefined if they are off. */
  readonly permissions: PermissionSettings | undefined;
  readonly encryption: EncryptionConfig;
  /** Warnings about security settings that have no effect. */
  readonly warnings: readonly string[];
  /** What the configuration file set, for `/config`. */
  readonly file: TikvFile;
  /** Without the addresses, which are known only once the ports are bound. */
  readonly store: (addr: Address, statusAddr: Address) => StoreConfig;
}

/** The settings, or an error message. */
export function tikvSettings(
  flags: TikvFlags,
  file: TikvFile,
  seed: number,
):
  | { readonly ok: true; readonly settings: TikvSettings }
  | { readonly ok: false; readonly detail: string } {
  const addr = flags.addr ?? file["server.addr"] ?? DEFAULTS["server.addr"];
  const statusAddr =
    flags.statusAddr ?? file["server.status-addr"] ?? DEFAULTS["server.status-addr"];
  const advertised = flags.advertiseAddr ?? file["server.advertise-addr"];
  const advertisedStatus = flags.advertiseStatusAddr ?? file["server.advertise-status-addr"];
  const dataDir = flags.dataDir ?? file["storage.data-dir"] ?? DEFAULTS["storage.data-dir"];
  const problem = allProblems([
    addressProblem(advertised ?? addr),
    storeProblem(file),
    brProblem(file),
  ]);
  if (problem !== undefined) return { ok: false, detail: problem };
  const security = securityOf(file);
  if (!security.ok) return security;
  const permissions = permissionSettings(file, security.tls);
  if (typeof permissions === "string") return { ok: false, detail: permissions };
  const encryption = encryptionSettings(file);
  if (typeof encryption === "string") return { ok: false, detail: encryption };
  const unprotected = protectionProblem(file, security.tls);
  if (unprotected !== undefined) return { ok: false, detail: unprotected };
  const other = security.tls === undefined ? "https://" : "http://";
  const pdEndpoints: string[] = [];
  for (const text of flags.pdEndpoints ?? file["pd.endpoints"] ?? DEFAULTS["pd.endpoints"]) {
    const address = parseAddress(text);
    if (address === undefined) {
      return { ok: false, detail: `--pd-endpoints must have the form host:port,..., not ${text}` };
    }
    if (text.startsWith(other)) {
      const is = security.tls === undefined ? "not configured" : "configured";
      return { ok: false, detail: `--pd-endpoints has ${text}, but TLS is ${is}` };
    }
    pdEndpoints.push(formatAddress(address));
  }
  const store = (taken: Address, takenStatus: Address): StoreConfig => ({
    ...storeSettings(file),
    address: formatAddress(advertised ?? taken),
    statusAddress: formatAddress(advertisedStatus ?? takenStatus),
    labels: flags.labels ?? file["server.labels"] ?? [],
    capacityBytes: flags.capacity ?? file["raftstore.capacity"] ?? DEFAULTS["raftstore.capacity"],
    ...(flags.storesOnDisk !== undefined && { storesOnDisk: flags.storesOnDisk }),
    seed,
    ...(permissions && { permissions: pollingOf(permissions) }),
  });
  return {
    ok: true,
    settings: {
      pdEndpoints,
      addr,
      statusAddr,
      dataDir,
      tls: security.tls,
      permissions,
      encryption,
      warnings: protectionWarnings(file),
      ...logSettings(flags, file),
      file,
      store,
    },
  };
}

const pollingOf = ({ enforces, pollMs, maxAgeMs }: PermissionSettings): PermissionsConfig => ({
  enforces,
  pollMs,
  maxAgeMs,
});

const addressProblem = (advertised: Address): string | undefined =>
  isUnspecified(advertised)
    ? `--advertise-addr is needed: others cannot reach ${formatAddress(advertised)}`
    : undefined;

const securityOf = (file: TikvFile): Security =>
  readSecurity(
    {
      ca: file["security.ca-path"],
      cert: file["security.cert-path"],
      key: file["security.key-path"],
      allowedNames: file["security.cert-allowed-cn"],
      allowedAltNames: file["security.cert-allowed-san"],
    },
    "ca-path",
  );
