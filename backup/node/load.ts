/** Restores the keys of a backup, for `rutile restore` and for the call of `rutile/embedded`. */
import { EVERYWHERE, within } from "../../engine/base/range.ts";
import type { Timestamp } from "../../engine/base/timestamp.ts";
import { quoted } from "../core/entries.ts";
import { lastSegmentNumber } from "../core/log-segment.ts";
import { refuse, type Run } from "../core/ports.ts";
import type { RestoreRequest, RestoreResult } from "../core/restore.ts";
import { ClientError } from "../../client/core/errors.ts";
import { CLUSTER_FILE, type ClusterFile, countsOf, readClusterFile } from "./cluster-file.ts";
import type { IndexesToBuild, Repair } from "./collection-definitions.ts";
import { type MarkedRequest, restoreWithMarks } from "./cut-collections.ts";
import { type Point, withPoint } from "./point.ts";
import { leadOf, leftOutOf } from "./warnings.ts";

export interface LoadRequest extends RestoreRequest {
  /** The default is the end of the log, or the snapshot if there is no log. */
  readonly at: Timestamp | "latest" | "snapshot" | undefined;
  readonly allowInexact: boolean;
  /** An embedded database is a new one, unless `replace` is set. */
  readonly isEmbedded: boolean;
  readonly warn: (text: string) => void;
  readonly repair?: Repair | undefined;
  readonly beforeWrites?: MarkedRequest["beforeWrites"];
}

export interface Loaded {
  readonly result: RestoreResult;
  /** The target has the commits up to it. */
  readonly timestamp: Timestamp;
  readonly isFromLog: boolean;
  readonly file: ClusterFile | undefined;
  /** For people, like the next two. */
  readonly inexact: readonly string[];
  readonly leftOut: readonly string[];
  /** What an embedded database cannot hold. */
  readonly problems: readonly string[];
  /** Of the collections that were restored in part. `warn` has been told of them. */
  readonly indexes: IndexesToBuild;
}

/** The options that depend on each other, as the user gave them. */
export interface GivenOptions {
  readonly replace?: boolean | undefined;
  readonly replaceRaw?: boolean | undefined;
  readonly allKeyspaces?: boolean | undefined;
  readonly prefix?: { readonly length: number } | undefined;
  readonly start?: unknown;
  readonly end?: unknown;
}

export function checkLoadOptions(options: GivenOptions): void {
  const { replace, prefix = "", start, end } = options;
  if (!replace && (options.replaceRaw || options.allKeyspaces)) {
    const flag = options.replaceRaw ? "--replace-raw" : "--all-keyspaces";
    throw new ClientError("misuse", `${flag} needs --replace`);
  }
  // A missing flag or an empty variable must not replace all keys.
  if (replace && prefix.length === 0 && (start === undefined || end === undefined)) {
    const text = "--replace needs --prefix, or --start and --end; --start= --end= is all keys";
    throw new ClientError("misuse", text);
  }
}

export async function loadBackup(run: Run, given: LoadRequest): Promise<Loaded> {
  const { allowInexact, range, isEmbedded, warn } = given;
  const isHidden = isEmbedded && given.replace !== true;
  const request = { ...given, ...(isEmbedded && embeddedRequest(given)), isHidden };
  const [backup] = request.chain;
  const { path } = backup.directory;
  const file = await readClusterFile(backup);
  if (file === undefined && backup.mode === "transactional")
    warn(
      `${path} has no ${CLUSTER_FILE}: if release 0.2.0 wrote it, values that had an expiry (expireInMs) are restored without it`,
    );
  const hasLog = (await lastSegmentNumber(backup)) > 0;
  // The end of the log has the mistake that `replace` is to undo.
  if (hasLog && given.at === undefined && given.replace)
    refuse(`${path} has a log: choose a time with --at`);
  const { at = "latest" } = given;
  const isSnapshot = at === "snapshot" || (at === "latest" && !hasLog);
  const write = async ({ chain, inexact }: Point) => {
    const [{ timestamp }] = chain;
    return { ...(await restoreWithMarks(run, request, chain, warn)), timestamp, inexact };
  };
  const written = await (isSnapshot
    ? write({ chain: request.chain, inexact: [] })
    : withPoint(run, request.chain, { at, allowInexact, range }, write));
  for (const what of written.inexact) warn(what);
  const lead = backup.mode === "raw" ? undefined : leadOf(written.timestamp);
  if (lead !== undefined) warn(`the backup's time is ${lead}, and now the target's is too`);
  const leftOut = [...outsideBackup(request), ...leftOutOf(file)];
  return {
    ...written,
    isFromLog: !isSnapshot,
    file,
    leftOut,
    problems: isEmbedded && file ? serverState(file) : [],
  };
}

function embeddedRequest(request: RestoreRequest): RestoreRequest {
  const [{ mode, apiVersion }] = request.chain;
  if (mode === "raw") refuse("an embedded database holds no raw data");
  if (apiVersion !== 1)
    refuse("an embedded database has no keyspaces: copy one with ctl export and ctl import");
  // A new database has no values that could expire early.
  const allowsEarlyExpiry = request.allowsEarlyExpiry === true || request.replace !== true;
  return { ...request, allowsEarlyExpiry };
}

function serverState(file: ClusterFile): string[] {
  const { resourceGroups, placementRules, labelRules } = countsOf(file);
  const kinds = Object.entries({
    "resource groups": resourceGroups,
    "placement rules": placementRules,
    "region label rules": labelRules,
    "etcd keys": file.etcdKeys?.length ?? 0,
    users: file.permissions?.users.length ?? 0,
    roles: file.permissions?.roles.length ?? 0,
  }).flatMap(([kind, count]) => (count > 0 ? [kind] : []));
  return kinds.length === 0 ? [] : [`${kinds.join(", ")} (an embedded database has none)`];
}

/** What the restore was asked for beyond the range of the backup. */
function outsideBackup({ chain: [backup], range }: RestoreRequest): string[] {
  const covered = within(range ?? EVERYWHERE, backup);
  if (range === undefined || (covered.start === range.start && covered.end === range.end))
    return [];
  const end = backup.end === "" ? "the last" : quoted(backup.end);
  return [`keys outside its range, from ${quoted(backup.start)} to ${end}`];
}
