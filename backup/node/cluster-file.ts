/**
 * `cluster.json` of a backup (docs/design/formats.md): the placement driver's state, and what
 * the backup leaves out. The manifest does not name it, so release 0.2.0 restores the backup
 * without it.
 */
import { hex, Key } from "../../engine/base/bytes.ts";
import type { Stored } from "../core/chain.ts";
import { damaged, refuse } from "../core/ports.ts";
import type { PermissionsJson } from "../../engine/access/json.ts";
import { sha256 } from "./directory.ts";

export const CLUSTER_FILE = "cluster.json";
/** The etcd keys that record unfinished restores. They describe only their own cluster. */
export const RESTORES_PREFIX: Key = Key("/rutile/restores/");
const FORMAT = "rutile-backup-cluster";
const VERSION = 1;
const MAX_BYTES = 256 << 20;

/** A group of placement rules, as in PD's HTTP API. */
export interface Bundle {
  readonly group_id: string;
  readonly rules: readonly { readonly id: string }[];
}

/** A label rule, as in PD's HTTP API. */
export interface LabelRule {
  readonly id: string;
  readonly labels: readonly { readonly ttl?: string }[];
}

export interface ResourceGroup {
  /** One character for each byte of the name. */
  readonly name: string;
  /** The protobuf message, in hex. */
  readonly settings: string;
}

/** Both in hex. */
export interface EtcdKey {
  readonly key: string;
  readonly value: string;
}

export interface PlacementState {
  /** The applications' etcd keys that have no lease. Absent in backups before release 0.14.0. */
  readonly etcdKeys?: readonly EtcdKey[];
  readonly resourceGroups: readonly ResourceGroup[];
  readonly ruleGroups: readonly Bundle[];
  readonly labelRules: readonly LabelRule[];
}

export interface SavedPermissions extends Pick<PermissionsJson, "users" | "roles"> {
  /** Whether every store that reported its mode enforces permissions. */
  readonly enforced: boolean;
}

/** Data that the backup lacks although no flag has left it out (`lacks.ts`). */
export interface Lack {
  /** `keyspace` stands for both kinds of keys, and `restore` for those of an unfinished restore. */
  readonly kind: "raw" | "transactional" | "keyspace" | "etcd" | "restore";
  readonly keyspace?: string | undefined;
  /** Up to this timestamp, in decimal digits, the cluster had no such data. */
  readonly after: string;
  /** The keys of a `restore`. The bounds are in hex. */
  readonly of?: { readonly mode: string; readonly start: string; readonly end: string };
  /** From this timestamp on, a log has all that the `restore` has written. */
  readonly until?: string;
  /** For people to read. */
  readonly text: string;
}

export interface ClusterFile extends PlacementState {
  readonly permissions?: SavedPermissions | undefined;
  /** Descriptions of what the backup leaves out, for people to read. */
  readonly leftOut: readonly string[];
  /** Unfinished restores, and what a log has found. */
  readonly lacks?: readonly Lack[];
}

export type PlacementCounts = Record<"resourceGroups" | "placementRules" | "labelRules", number> & {
  readonly etcdKeys?: number;
};

export const NO_PLACEMENT: PlacementState = { resourceGroups: [], ruleGroups: [], labelRules: [] };

/** Every cluster has the default rule, so it is not counted. */
export const countsOf = (state: PlacementState): PlacementCounts => ({
  resourceGroups: state.resourceGroups.length,
  placementRules: state.ruleGroups.flatMap(({ group_id: group, rules }) =>
    rules.filter(({ id }) => group !== "pd" || id !== "default"),
  ).length,
  labelRules: state.labelRules.length,
  ...(state.etcdKeys?.length && { etcdKeys: state.etcdKeys.length }),
});

export async function writeClusterFile(
  { directory, id }: Stored,
  file: ClusterFile,
): Promise<void> {
  const body = { format: FORMAT, version: VERSION, id, ...file };
  const text = JSON.stringify({ ...body, sha256: checksumOf(body) }, undefined, 2);
  const bytes = Buffer.from(`${text}\n`);
  if (bytes.length > MAX_BYTES) refuse(`${CLUSTER_FILE} would exceed ${MAX_BYTES} bytes`);
  await directory.write(CLUSTER_FILE, bytes);
}

/** Undefined if the backup has none. */
export async function readClusterFile({ directory, id }: Stored): Promise<ClusterFile | undefined> {
  const bytes = await directory.read(CLUSTER_FILE, MAX_BYTES);
  if (bytes === undefined) return undefined;
  const fail = (problem: string): never => damaged(directory, CLUSTER_FILE, problem);
  const { sha256: checksum, ...body } = parseObject(bytes) ?? fail("is not valid JSON");
  if (checksum !== checksumOf(body)) fail("fails its checksum");
  const { format, version, id: owner, ...file } = body;
  if (format !== FORMAT || owner !== id) fail("belongs to another backup");
  if (version !== VERSION) {
    refuse(
      `${directory.path}/${CLUSTER_FILE} has version ${String(version)}; this release reads version ${VERSION}`,
    );
  }
  const isValid =
    isListOf(file["leftOut"], isText) &&
    isListOf(file["lacks"] ?? [], isLack) &&
    (file["permissions"] === undefined || isPermissions(file["permissions"])) &&
    isListOf(file["resourceGroups"], (one) => hasTexts(one, "name", "settings")) &&
    isListOf(file["etcdKeys"] ?? [], (one) => hasTexts(one, "key", "value")) &&
    isListOf(file["labelRules"], (one) => hasTexts(one, "id")) &&
    isListOf(
      file["ruleGroups"],
      (one) => hasTexts(one, "group_id") && isListOf(one["rules"], (rule) => hasTexts(rule, "id")),
    );
  return isValid ? withoutRestores(file as unknown as ClusterFile) : fail("has an invalid field");
}

/** Release 0.14.0 saves those records like any etcd key. */
function withoutRestores(file: ClusterFile): ClusterFile {
  const etcdKeys = file.etcdKeys?.filter(({ key }) => !key.startsWith(hex(RESTORES_PREFIX)));
  return etcdKeys === undefined ? file : { ...file, etcdKeys };
}

function parseObject(bytes: Uint8Array): Record<string, unknown> | undefined {
  try {
    return { ...(JSON.parse(new TextDecoder().decode(bytes)) as object) };
  } catch {
    return undefined;
  }
}

const checksumOf = (body: object): string => sha256(Buffer.from(JSON.stringify(body))).toHex();

const isPermissions = (value: unknown): boolean =>
  hasTexts(value) &&
  isListOf(value["users"], (one) => hasTexts(one, "name") && isListOf(one["roles"], isText)) &&
  isListOf(value["roles"], (one) => hasTexts(one, "name") && Array.isArray(one["grants"]));

const isLack = (value: unknown): boolean =>
  hasTexts(value, "kind", "after", "text") &&
  [value["after"], value["until"] ?? "0"].every((time) => /^\d{1,20}$/.test(time as string)) &&
  (value["kind"] !== "restore" || hasTexts(value["of"], "mode", "start", "end"));

const isText = (value: unknown): boolean => typeof value === "string";

const isListOf = (value: unknown, fits: (item: unknown) => boolean): boolean =>
  Array.isArray(value) && value.every(fits);

const hasTexts = (value: unknown, ...names: string[]): value is Record<string, unknown> =>
  value instanceof Object &&
  names.every((name) => isText((value as Record<string, unknown>)[name]));
