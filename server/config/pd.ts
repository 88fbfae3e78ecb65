/**
 * The settings of a placement member: its flags, its file and the defaults, in that order.
 */
import type { Label } from "./kinds.ts";
import { DEFAULT_PLAN } from "../../client/core/gc/collector.ts";
import type { CollectionPlan } from "../../client/core/gc/collector.ts";
import { DEFAULT_CONFIG } from "../../engine/placement/index.ts";
import type { Member, PlacementConfig } from "../../engine/placement/index.ts";
import { formatAddress, isUnspecified, parseAddress } from "../../runtime/network/address.ts";
import type { Address } from "../../runtime/network/address.ts";
import type { NodeTls } from "../../runtime/network/tls.ts";
import { boundsProblems, CHECKED_WHEN_ON } from "./bounds.ts";
import { logSettings } from "./log.ts";
import type { LogFlags, LogSettings } from "./log.ts";
import { memberId } from "./member-id.ts";
import { readSecurity } from "./security.ts";
import type { Security } from "./security.ts";
import { LATEST_LEVEL } from "../../engine/base/features.ts";
import { scheduleProblem, scheduleSettings } from "./schedule.ts";
import { preAllocProblem } from "./keyspaces.ts";
import { type PermissionSettings, permissionSettings } from "./permissions.ts";
import { encryptionSettings } from "./encryption.ts";
import type { EncryptionConfig } from "../../engine/storage/encryption/keys.ts";
import { protectionProblem, protectionWarnings } from "./warnings.ts";
import { PD_SETTINGS, type PdFile } from "./pd-schema.ts";
import { defaultsOf, withFields } from "./setting.ts";
import { LEASE_PERCENT } from "../../engine/raft/promise.ts";

export { PD_SCHEMA, type PdFile } from "./pd-schema.ts";

const DEFAULTS = defaultsOf(PD_SETTINGS);
/** The defaults of the fields that settings name. */
const DEFAULT_FIELDS = {
  placement: { ...DEFAULT_CONFIG, maxLevel: LATEST_LEVEL },
  configuredCollection: DEFAULT_PLAN,
};
/** Prefixes of keys, which only order the lines of an error message. A new key needs no entry. */
const KEY_ORDER = ["max-", "tick-", "election-", "tso-", "gc.run-", ""];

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
  readonly labels: readonly Label[];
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
  readonly reachesStores: boolean;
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
  const [, outside] = boundsProblems(file, PD_SETTINGS, [CHECKED_WHEN_ON, KEY_ORDER]);
  const problem =
    outside ??
    preAllocProblem(file["keyspace.pre-alloc"]) ??
    scheduleProblem(file, file["replication.location-labels"]);
  if (problem !== undefined) return { ok: false, detail: problem };
  const name = flags.name ?? file["name"] ?? DEFAULTS.name;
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
  const unprotected = protectionProblem(file, security.tls);
  if (unprotected !== undefined) return { ok: false, detail: unprotected };
  const scheme = security.tls === undefined ? "http" : "https";
  const withScheme = (url: string): string => url.replace("http", scheme);
  const clientUrls =
    flags.clientUrls ?? file["client-urls"] ?? DEFAULTS["client-urls"].map(withScheme);
  const peerUrls = flags.peerUrls ?? file["peer-urls"] ?? DEFAULTS["peer-urls"].map(withScheme);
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
  const { placement, configuredCollection } = withFields(DEFAULT_FIELDS, PD_SETTINGS, file);
  const { electionMs, heartbeatMs } = placement.raft;
  if (electionMs < 2 * heartbeatMs) {
    return { ok: false, detail: "election-interval must be at least twice tick-interval" };
  }
  const leaseMs = Math.min(
    DEFAULT_CONFIG.raft.leaseMs,
    Math.floor((electionMs * LEASE_PERCENT) / 100),
  );
  return {
    ok: true,
    value: {
      name,
      labels: file["labels"] ?? [],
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
      warnings: protectionWarnings(file),
      ...logSettings(flags, file),
      placement: {
        ...placement,
        ...seeds,
        id,
        members: members.value,
        joins: join.value.length > 0,
        raft: { ...placement.raft, leaseMs },
        schedule: scheduleSettings(file),
        keyspaces: file["keyspace.pre-alloc"],
      },
      collection: (file["gc.enable"] ?? DEFAULTS["gc.enable"]) ? configuredCollection : undefined,
      configuredCollection,
      reachesStores: file["pd-server.reaches-stores"] ?? DEFAULTS["pd-server.reaches-stores"],
    },
  };
}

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
    urls.getOrInsert(name, []).push(`${scheme}://${formatAddress(address)}`);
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
