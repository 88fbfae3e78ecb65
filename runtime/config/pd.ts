/**
 * The settings of a placement member: PD's names for what exists here, and their defaults.
 */
import { DEFAULT_PLAN } from "../../engine/client/collector.ts";
import type { CollectionPlan } from "../../engine/client/collector.ts";
import { DEFAULT_CONFIG } from "../../engine/placement/index.ts";
import type { Member, PlacementConfig } from "../../engine/placement/index.ts";
import { formatAddress, isUnspecified, parseAddress } from "../network/address.ts";
import type { Address } from "../network/address.ts";
import type { NodeTls } from "../network/tls.ts";
import { boundsProblem } from "./bounds.ts";
import type { Bound } from "./bounds.ts";
import type { Values } from "./file.ts";
import { LOG_SCHEMA, logSettings } from "./log.ts";
import type { LogFlags, LogSettings } from "./log.ts";
import { DEFAULT_NAME, memberId } from "./member-id.ts";
import { readSecurity } from "./security.ts";
import type { Security } from "./security.ts";
import { BASE_LEVEL, LATEST_LEVEL } from "../../engine/base/features.ts";
import { SCHEDULE_SCHEMA, scheduleProblem, scheduleSettings } from "./schedule.ts";
import { preAllocProblem } from "./keyspaces.ts";
import { PERMISSIONS_SCHEMA, type PermissionSettings, permissionSettings } from "./permissions.ts";
import { ENCRYPTION_SCHEMA, encryptionSettings } from "./encryption.ts";
import type { EncryptionConfig } from "../../engine/storage/encryption/keys.ts";
import { protectionWarnings } from "./warnings.ts";

const MEMBER_SCHEMA = {
  name: "text",
  "data-dir": "text",
  "client-urls": "texts",
  "advertise-client-urls": "texts",
  "peer-urls": "texts",
  "advertise-peer-urls": "texts",
  "initial-cluster": "text",
  join: "texts",
  "max-feature-level": "count",
  "tso-save-interval": "duration",
  "election-interval": "duration",
  "tick-interval": "duration",
  "gc.enable": "flag",
  "gc.run-interval": "duration",
  "gc.life-time": "duration",
  "keyspace.pre-alloc": "texts",
  "replication.max-replicas": "count",
  "replication.location-labels": "texts",
  "schedule.max-store-down-time": "duration",
  "security.cacert-path": "text",
  "security.cert-path": "text",
  "security.key-path": "text",
  "security.cert-allowed-cn": "texts",
  "security.cert-allowed-san": "texts",
} as const;

/** The keys that a member implements. A topic with a file of its own adds its schema here. */
export const PD_SCHEMA: typeof MEMBER_SCHEMA &
  typeof LOG_SCHEMA &
  typeof PERMISSIONS_SCHEMA &
  typeof ENCRYPTION_SCHEMA &
  typeof SCHEDULE_SCHEMA = {
  ...MEMBER_SCHEMA,
  ...LOG_SCHEMA,
  ...PERMISSIONS_SCHEMA,
  ...ENCRYPTION_SCHEMA,
  ...SCHEDULE_SCHEMA,
};

/** The values of the configuration file. */
export type PdFile = Values<typeof PD_SCHEMA>;

const BOUNDS: readonly Bound<keyof PdFile>[] = [
  ["max-feature-level", BASE_LEVEL, LATEST_LEVEL, `from ${BASE_LEVEL} to ${LATEST_LEVEL}`],
  ["tick-interval", 10, Infinity, "at least 10ms"],
  ["election-interval", 20, 60_000, "from 20ms to 1m"],
  // The TSO window is persisted once a tick, so a shorter one slows the oracle. A new leader skips
  // the rest of the last window, so a longer one leaves it far ahead of its clock.
  ["tso-save-interval", 200, 60_000, "from 200ms to 1m"],
  ["gc.run-interval", 1000, Infinity, "at least 1s"],
  ["gc.life-time", 1000, Infinity, "at least 1s"],
  ["replication.max-replicas", 1, Infinity, "at least 1"],
  ["schedule.max-store-down-time", 10_000, Infinity, "at least 10s"],
];

/** Flags, which override the file. */
export interface PdFlags extends LogFlags {
  readonly name?: string;
  readonly dataDir?: string;
  readonly clientUrls?: readonly string[];
  readonly advertiseClientUrls?: readonly string[];
  readonly peerUrls?: readonly string[];
  readonly advertisePeerUrls?: readonly string[];
  readonly initialCluster?: string;
  readonly join?: readonly string[];
  readonly cacert?: string;
  readonly cert?: string;
  readonly key?: string;
}

export interface PdSettings extends LogSettings {
  readonly name: string;
  readonly dataDir: string;
  readonly clientListen: readonly Address[];
  readonly peerListen: readonly Address[];
  readonly clientUrls: readonly string[];
  readonly peerUrls: readonly string[];
  /** The files of `tls`, by their keys below `security`. Empty without TLS. */
  readonly tlsPaths: Readonly<Record<"cacert-path" | "cert-path" | "key-path", string>>;
  /** For clients, stores and members. Undefined without TLS. */
  readonly tls: NodeTls | undefined;
  /** Undefined if they are off. */
  readonly permissions: PermissionSettings | undefined;
  readonly encryption: EncryptionConfig;
  /** Warnings about security settings that have no effect. */
  readonly warnings: readonly string[];
  /** Client URLs of the cluster to join; empty for a founding member. */
  readonly join: readonly string[];
  readonly placement: PlacementConfig;
  /** How this member collects garbage while it leads; undefined: only as clients ask. */
  readonly collection: CollectionPlan | undefined;
  /** The same also while `gc.enable` is false. */
  readonly configuredCollection: CollectionPlan;
}

type Result<T> =
  { readonly ok: true; readonly value: T } | { readonly ok: false; readonly detail: string };

/** Numbers that must differ between members and between clusters. */
export interface Seeds {
  readonly seed: number;
  readonly clusterIdSeed: bigint;
}

/** The settings, or an error message. */
export function pdSettings(flags: PdFlags, file: PdFile, seeds: Seeds): Result<PdSettings> {
  const problem =
    boundsProblem(file, BOUNDS) ??
    preAllocProblem(file["keyspace.pre-alloc"]) ??
    scheduleProblem(file, file["replication.location-labels"]);
  if (problem !== undefined) return { ok: false, detail: problem };
  const name = flags.name ?? file["name"] ?? DEFAULT_NAME;
  if (/[\s=,]/.test(name)) {
    const source = flags.name === undefined ? "name" : "--name";
    const detail = `${source} must have no space, "=" or ",", but is ${JSON.stringify(name)}`;
    return { ok: false, detail };
  }
  const security = securityOf(flags, file);
  if (!security.ok) return security;
  const permissions = permissionSettings(file, security.tls);
  if (typeof permissions === "string") return { ok: false, detail: permissions };
  const encryption = encryptionSettings(file);
  if (typeof encryption === "string") return { ok: false, detail: encryption };
  const scheme = security.tls === undefined ? "http" : "https";
  const clientUrls = flags.clientUrls ?? file["client-urls"] ?? [`${scheme}://127.0.0.1:2379`];
  const peerUrls = flags.peerUrls ?? file["peer-urls"] ?? [`${scheme}://127.0.0.1:2380`];
  const clientAdvertised = flags.advertiseClientUrls ?? file["advertise-client-urls"] ?? clientUrls;
  const peerAdvertised = flags.advertisePeerUrls ?? file["advertise-peer-urls"] ?? peerUrls;

  const clientListen = readUrls("--client-urls", clientUrls, false, scheme);
  if (!clientListen.ok) return clientListen;
  const peerListen = readUrls("--peer-urls", peerUrls, false, scheme);
  if (!peerListen.ok) return peerListen;
  const clientReach = readUrls("--advertise-client-urls", clientAdvertised, true, scheme);
  if (!clientReach.ok) return clientReach;
  const peerReach = readUrls("--advertise-peer-urls", peerAdvertised, true, scheme);
  if (!peerReach.ok) return peerReach;

  const initial =
    flags.initialCluster ??
    file["initial-cluster"] ??
    peerReach.value.map((address) => `${name}=${scheme}://${formatAddress(address)}`).join(",");
  const own = clientReach.value.map((address) => `${scheme}://${formatAddress(address)}`);
  const members = readMembers(initial, name, own, scheme);
  if (!members.ok) return members;

  const join = readJoin(flags, file, own, scheme);
  if (!join.ok) return join;
  const id = memberId(name);
  const electionMs = file["election-interval"] ?? DEFAULT_CONFIG.raft.electionMs;
  const heartbeatMs = file["tick-interval"] ?? DEFAULT_CONFIG.raft.heartbeatMs;
  if (electionMs < 2 * heartbeatMs) {
    return { ok: false, detail: "election-interval must be at least twice tick-interval" };
  }
  const leaseMs = Math.min(DEFAULT_CONFIG.raft.leaseMs, Math.floor(electionMs * 0.8));
  return {
    ok: true,
    value: {
      name,
      dataDir: flags.dataDir ?? file["data-dir"] ?? `default.${name}`,
      clientListen: clientListen.value,
      peerListen: peerListen.value,
      clientUrls: own,
      peerUrls: peerReach.value.map((address) => `${scheme}://${formatAddress(address)}`),
      tlsPaths: {
        "cacert-path": flags.cacert ?? file["security.cacert-path"] ?? "",
        "cert-path": flags.cert ?? file["security.cert-path"] ?? "",
        "key-path": flags.key ?? file["security.key-path"] ?? "",
      },
      join: join.value,
      tls: security.tls,
      permissions,
      encryption,
      warnings: protectionWarnings(file, security.tls),
      ...logSettings(flags, file),
      placement: {
        ...DEFAULT_CONFIG,
        ...seeds,
        id,
        members: members.value,
        joins: join.value.length > 0,
        maxLevel: file["max-feature-level"] ?? LATEST_LEVEL,
        raft: { ...DEFAULT_CONFIG.raft, electionMs, heartbeatMs, leaseMs },
        windowMs: file["tso-save-interval"] ?? DEFAULT_CONFIG.windowMs,
        maxReplicas: file["replication.max-replicas"] ?? DEFAULT_CONFIG.maxReplicas,
        locationLabels: file["replication.location-labels"] ?? [],
        schedule: scheduleSettings(file),
        keyspaces: file["keyspace.pre-alloc"],
        storeDownMs: file["schedule.max-store-down-time"] ?? DEFAULT_CONFIG.storeDownMs,
      },
      collection: file["gc.enable"] === false ? undefined : collectionOf(file),
      configuredCollection: collectionOf(file),
    },
  };
}

const collectionOf = (file: PdFile): CollectionPlan => ({
  ...DEFAULT_PLAN,
  intervalMs: file["gc.run-interval"] ?? DEFAULT_PLAN.intervalMs,
  lifeTimeMs: file["gc.life-time"] ?? DEFAULT_PLAN.lifeTimeMs,
});

type Scheme = "http" | "https";

const securityOf = (flags: PdFlags, file: PdFile): Security =>
  readSecurity(
    {
      ca: flags.cacert ?? file["security.cacert-path"],
      cert: flags.cert ?? file["security.cert-path"],
      key: flags.key ?? file["security.key-path"],
      allowedNames: file["security.cert-allowed-cn"],
      allowedAltNames: file["security.cert-allowed-san"],
    },
    "cacert-path",
  );

function readJoin(
  flags: PdFlags,
  file: PdFile,
  own: readonly string[],
  scheme: Scheme,
): Result<readonly string[]> {
  const given = (flags.join ?? file["join"] ?? []).filter((url) => url !== "");
  if (given.length === 0) return { ok: true, value: [] };
  if ((flags.initialCluster ?? file["initial-cluster"]) !== undefined) {
    return { ok: false, detail: "--join and --initial-cluster cannot be used together" };
  }
  const addresses = readUrls("--join", given, false, scheme);
  if (!addresses.ok) return addresses;
  const urls = addresses.value.map((address) => `${scheme}://${formatAddress(address)}`);
  const others = urls.filter((url) => !own.includes(url));
  if (others.length === 0)
    return { ok: false, detail: "--join must name another member's client URL" };
  return { ok: true, value: others };
}

function readUrls(
  flag: string,
  urls: readonly string[],
  reachable: boolean,
  scheme: Scheme,
): Result<readonly Address[]> {
  const addresses: Address[] = [];
  for (const url of urls) {
    const address = url.startsWith(`${scheme}://`) ? parseAddress(url) : undefined;
    if (address === undefined) {
      return {
        ok: false,
        detail: `${flag} must be a URL of the form ${scheme}://host:port, not ${url}`,
      };
    }
    if (reachable && isUnspecified(address)) {
      return { ok: false, detail: `${flag} is needed: others cannot reach ${url}` };
    }
    addresses.push(address);
  }
  return { ok: true, value: addresses };
}

/** `a=http://...:2380,b=http://...:2380`; a name may come more than once, with each of its URLs. */
function readMembers(
  initial: string,
  self: string,
  clientUrls: readonly string[],
  scheme: Scheme,
): Result<readonly Member[]> {
  const urls = new Map<string, string[]>();
  for (const item of initial.split(",")) {
    const match = /^([^=\s]+)=(https?):(\/\/\S+)$/.exec(item.trim());
    const address = match?.[2] === scheme ? parseAddress(`${scheme}:${match[3] ?? ""}`) : undefined;
    if (match === null || address === undefined) {
      const detail = `--initial-cluster must have the form name=${scheme}://host:port,..., not ${item}`;
      return { ok: false, detail };
    }
    const name = match[1] ?? "";
    urls.set(name, [...(urls.get(name) ?? []), `${scheme}://${formatAddress(address)}`]);
  }
  if (!urls.has(self)) {
    return { ok: false, detail: `--initial-cluster does not name this member, ${self}` };
  }
  const members = [...urls].map(([name, peerUrls]) => ({
    id: memberId(name),
    name,
    peerUrls,
    clientUrls: name === self ? clientUrls : [],
  }));
  return { ok: true, value: members.sort((a, b) => a.id - b.id) };
}
