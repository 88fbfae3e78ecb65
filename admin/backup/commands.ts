/** The actions of `rutile backup` and `rutile restore`: from flags to requests, and the summary. */
import { isEmptyRange, type KeyRange, within } from "../../engine/base/range.ts";
import type { Timestamp } from "../../engine/base/timestamp.ts";
import {
  type Chain,
  checkFiles,
  openChain,
  type Stored,
} from "../../engine/client/backup/chain.ts";
import { type CheckedLog, checkLog, logExtent } from "../../engine/client/backup/point-in-time.ts";
import type { RestoreWays } from "../../engine/client/backup/file-uploads.ts";
import { refuse, type Run } from "../../engine/client/backup/ports.ts";
import type { RestoreRequest } from "../../engine/client/backup/restore.ts";
import type { Ways } from "../../engine/client/backup/store-files.ts";
import { type BoundFlags, parseBounds, parseKey, parsePrefix, subspaceHint } from "../cli/keys.ts";
import { type Connection, type ConnectionFlags, connectionOf } from "../cli/connection.ts";
import { CommandError, EXIT } from "../cli/failure.ts";
import { reachCluster } from "../cli/pd-http.ts";
import { printable, printableJson } from "../../runtime/printable.ts";
import type { Address } from "../../runtime/network/address.ts";
import {
  CLUSTER_FILE,
  type ClusterFile,
  countsOf,
  NO_PLACEMENT,
  type PlacementState,
  readClusterFile,
} from "../../runtime/backup/cluster-file.ts";
import { indexClauses, indexFields } from "../../runtime/backup/collection-definitions.ts";
import type { BackupDirectory } from "../../runtime/backup/directory.ts";
import { checkLoadOptions, loadBackup } from "../../runtime/backup/load.ts";
import { newMark, saveBackup, saveClusterFile } from "../../runtime/backup/save.ts";
import { describeTimestamp, timeOf } from "../../runtime/backup/times.ts";
import {
  NOTHING_WRITTEN,
  backupWarnings,
  leftOutOf,
  notInBackup,
  notRestored,
  outdatedFiles,
} from "../../runtime/backup/warnings.ts";
import { withTargetDatabase } from "../../runtime/embedded/restore.ts";
import { type HostOptions, withRun } from "./host.ts";
import { directoryAt, type LocationFlags } from "./locations.ts";
import { describeLog, follow, summaryOfLog } from "./log.ts";
import { PdAccess } from "./pd-access.ts";
import {
  describePermissions,
  readPermissions,
  restorePermissions,
  wouldBeOpen,
} from "./permissions.ts";
import {
  describeCounts,
  type RestoredPlacement,
  restorePlacement,
  savePlacement,
} from "./placement.ts";
import { formatSize, plural, warn } from "./progress.ts";
import { describeRestoreWays, locator } from "./restored-files.ts";
import { describeWays, storeLocation } from "./store-files.ts";

interface CommonFlags extends ConnectionFlags, BoundFlags, LocationFlags {
  readonly keyspace?: string;
  readonly base?: readonly string[];
  readonly resume?: true;
  readonly verify?: true;
  readonly concurrency: number;
  readonly json?: true;
  readonly quiet?: true;
}

export interface BackupFlags extends CommonFlags {
  readonly raw?: true;
  readonly cf?: string;
  readonly timestamp?: Timestamp;
  /** Seconds. */
  readonly gcTtl: number;
  readonly verifyOnly?: true;
  readonly follow?: true;
  /** Milliseconds. */
  readonly flushInterval?: number;
  readonly statusAddr?: Address;
}

export interface RestoreFlags extends CommonFlags {
  readonly dataDir?: string;
  readonly addPrefix?: string;
  readonly replace?: true;
  readonly placement?: boolean;
  readonly permissions?: true;
  readonly at?: Timestamp | "latest";
  readonly allowInexact?: true;
  readonly allowEarlyExpiry?: true;
}

/** A resumed restore does not need the barrier of an earlier run. */
const RESTORE_GC_TTL_SECONDS = 300;
const FLUSH_INTERVAL_MS = 10_000;

export async function backup(path: string, flags: BackupFlags): Promise<void> {
  if (flags.flushInterval !== undefined && flags.follow !== true) {
    throw new CommandError(EXIT.usage, "--flush-interval needs --follow");
  }
  if (flags.statusAddr !== undefined && flags.follow !== true) {
    throw new CommandError(EXIT.usage, "--status-addr needs --follow");
  }
  const options = hostOptions(flags, flags.gcTtl);
  const [directory, ...bases] = directoriesOf(path, flags, options);
  let ways: Ways | undefined;
  const request = {
    directory,
    location: storeLocation(directory, flags, connectionOf(flags).options.tls !== undefined),
    mark: newMark(),
    onWays: (taken: Ways) => void (ways = taken),
    mode: flags.raw && ("raw" as const),
    keyspace: flags.keyspace,
    cf: flags.cf,
    range: rangeOf(flags),
    timestamp: flags.timestamp,
    bases,
    resume: flags.resume === true,
    verify: flags.verify === true,
  };
  const connection = flags.verifyOnly
    ? connectionOf(flags)
    : await reachCluster(connectionOf(flags));
  if (flags.follow) {
    return withRun(connection, options, (run) => {
      const onPlanned = async (plan: Stored): Promise<void> => {
        const state = await clusterState(run, connection, plan);
        for (const what of await saveClusterFile(run, plan, state)) warn(notInBackup(what));
      };
      const onOutdated = (count: number): void => warn(outdatedFiles(count));
      const own = { flushInterval: FLUSH_INTERVAL_MS, ...flags };
      return directory.whileLocked(() => follow(run, { ...request, onPlanned, onOutdated }, own));
    });
  }
  const [chain, file, log] = await withRun(connection, options, async (run) => {
    const stateOf = (plan: Stored): Promise<ClusterFile> => clusterState(run, connection, plan);
    const found = flags.verifyOnly
      ? await openChain(directory, request.bases, run.digest)
      : await saveBackup(run, { ...request, stateOf, warn });
    if (flags.verifyOnly) await checkFiles(run, found, found[0]);
    const extent = flags.verifyOnly && (await logExtent(run, found[0]));
    const checked =
      extent && extent.segments > 0 ? await checkLog(run, found[0], extent) : undefined;
    return [found, await readClusterFile(found[0]), checked] as const;
  });
  printBackup(chain, file, log, ways, flags);
}

async function clusterState(run: Run, connection: Connection, plan: Stored): Promise<ClusterFile> {
  const pd = new PdAccess(run, connection);
  return { ...(await savePlacement(pd, plan)), permissions: await readPermissions(pd) };
}

export async function restore(path: string, flags: RestoreFlags): Promise<void> {
  const { at } = flags;
  checkLoadOptions(flags);
  const options = hostOptions(flags, RESTORE_GC_TTL_SECONDS);
  const [directory, ...bases] = directoriesOf(path, flags, options);
  const ways: string[] = [];
  const locate = locator(flags, () => connectionOf(flags).options.tls !== undefined);
  const fields = {
    onWays: (taken: RestoreWays) => void ways.push(...describeRestoreWays(taken)),
    at,
    allowInexact: flags.allowInexact === true,
    range: rangeOf(flags),
    addPrefix: parseKey(flags.addPrefix, flags, "--add-prefix"),
    replace: flags.replace === true,
    allowsEarlyExpiry: flags.allowEarlyExpiry === true,
    keyspace: flags.keyspace,
    resume: flags.resume === true,
    verify: flags.verify === true,
  };
  const outcome = await withTarget(flags, { ...options, rereadsFiles: true }, async (run, pd) => {
    const chain = await openChain(directory, bases, run.digest);
    const check = async (file: ClusterFile | undefined): Promise<void> => {
      if (file === undefined && flags.placement === true)
        refuse(`${directory.path} has no ${CLUSTER_FILE}`);
      if (pd !== undefined && (await wouldBeOpen(pd, file?.permissions)))
        warn("the backup's cluster enforced permissions, but this one does not on every store");
    };
    const request = { ...fields, chain, isEmbedded: pd === undefined, check, warn };
    const { file, ...loaded } = await loadBackup({ ...run, locate }, request);
    if (pd === undefined)
      return { ...loaded, restored: NO_PLACEMENT, access: { users: 0, roles: 0, problems: [] } };
    const saved = file ?? NO_PLACEMENT;
    const placement =
      (flags.placement ?? isWholeCluster(request))
        ? await restorePlacement(pd, saved)
        : skippedPlacement(saved);
    const access = await restorePermissions(pd, file?.permissions, flags.permissions === true);
    return { ...loaded, ...placement, access };
  });
  const { result, timestamp, inexact, leftOut, indexes, restored, problems, access } = outcome;
  if (!flags.json) for (const what of leftOut) warn(notInBackup(what));
  const missing = [...problems, ...access.problems];
  const lacksPlacement = flags.placement === true && problems.length > 0;
  const fails = lacksPlacement || (flags.permissions === true && access.problems.length > 0);
  if (fails || !flags.json) for (const what of missing) warn(notRestored(what));
  if (fails) {
    throw new CommandError(
      EXIT.refused,
      `the keys were restored, but not all ${lacksPlacement ? "placement state" : "users and roles"}: remove the causes and repeat the command with --resume`,
    );
  }
  const counts = countsOf(restored);
  const clauses = [`restored ${plural(result.keys, "key")} (${formatSize(result.bytes)})`];
  if (at !== undefined) clauses[0] += ` as of ${describeTimestamp(timestamp)}`;
  if (fields.replace && result.deleted !== undefined)
    clauses.push(`deleted ${plural(result.deleted, "key")}`);
  if (describeCounts(counts) !== "") clauses.push(describeCounts(counts));
  const { users, roles } = access;
  if (users + roles > 0) clauses.push(describePermissions(users, roles));
  if (result.expired > 0) clauses.push(`${plural(result.expired, "key")} had expired`);
  if (result.present > 0) clauses.push(`${plural(result.present, "key")} already present`);
  if (fields.verify) clauses.push("verified");
  clauses.push(...ways);
  if (fields.replace) clauses.push(`the replaced data is that of timestamp ${result.commitTs}`);
  clauses.push(...indexClauses(indexes));
  if (result.keys + result.present + (result.deleted ?? 0) === 0 && flags.prefix !== undefined)
    warn(NOTHING_WRITTEN + subspaceHint(flags));
  const summary = {
    ...result,
    ...(at !== undefined && { timestamp, time: timeOf(timestamp), inexact }),
    verified: fields.verify,
    ...counts,
    leftOut,
    ...(flags.permissions && { users, roles }),
    notRestored: missing,
    ...indexFields(indexes),
  };
  console.log(flags.json ? printableJson(summary) : clauses.join("; "));
}

/** An embedded database has no placement state or users, so `work` gets no `pd` for it. */
async function withTarget<T>(
  flags: RestoreFlags,
  options: HostOptions,
  work: (run: Run, pd: PdAccess | undefined) => Promise<T>,
): Promise<T> {
  const { dataDir, replace } = flags;
  if (dataDir === undefined) {
    const connection = await reachCluster(connectionOf(flags));
    return withRun(connection, options, (run) => work(run, new PdAccess(run, connection)));
  }
  return withTargetDatabase(dataDir, replace === true, (embedded) =>
    withRun(connectionOf(flags), { ...options, embedded }, (run) => work(run, undefined)),
  );
}

/** Rules and labels name key ranges, so they fit only if every key returns to its place. */
const isWholeCluster = ({ chain: [backup], range, addPrefix }: RestoreRequest): boolean =>
  range === undefined &&
  addPrefix === "" &&
  backup.keyspace === undefined &&
  backup.start === "" &&
  backup.end === "";

function skippedPlacement(saved: PlacementState): RestoredPlacement {
  const what = describeCounts(countsOf(saved));
  return { restored: NO_PLACEMENT, problems: what === "" ? [] : [`${what} (add --placement)`] };
}

function printBackup(
  chain: Chain,
  file: ClusterFile | undefined,
  log: CheckedLog | undefined,
  ways: Ways | undefined,
  flags: BackupFlags,
): void {
  const [{ directory, mode, keyspace, timestamp, files }, ...bases] = chain;
  const sum = (field: "puts" | "deletes" | "bytes"): number =>
    files.reduce((total, file) => total + file[field], 0);
  const counts = countsOf(file ?? NO_PLACEMENT);
  const [users, roles] = [
    file?.permissions?.users.length ?? 0,
    file?.permissions?.roles.length ?? 0,
  ];
  const summary = {
    directory: directory.path,
    mode,
    keyspace,
    timestamp,
    time: timeOf(timestamp),
    bases: bases.map((base) => base.directory.path),
    keys: sum("puts"),
    deletes: sum("deletes"),
    files: files.length,
    bytes: sum("bytes"),
    verified: flags.verify === true || flags.verifyOnly === true,
    ...counts,
    ...(file?.permissions && { users, roles }),
    leftOut: leftOutOf(file),
    log: log && summaryOfLog(log),
  };
  const isFull = bases.length === 0;
  backupWarnings(chain, `; raw data needs --raw${subspaceHint(flags)}`, log?.to).forEach(warn);
  if (!flags.json) for (const what of summary.leftOut) warn(notInBackup(what));
  if (flags.json) return console.log(printableJson(summary));
  const deletes = isFull ? "" : ` and ${plural(summary.deletes, "delete")}`;
  const lines = [
    `${isFull ? "full" : "incremental"} backup in ${directory.path}${summary.verified ? ", verified" : ""}`,
    `  ${plural(summary.keys, `${mode} key`)}${deletes}, ${formatSize(summary.bytes)} in ${plural(files.length, "file")}`,
    ...(ways === undefined ? [] : describeWays(ways, !isFull && mode !== "raw")).map(
      (line) => `  ${line}`,
    ),
    ...(describeCounts(counts) === "" ? [] : [`  ${describeCounts(counts)}`]),
    ...(users + roles === 0 ? [] : [`  ${describePermissions(users, roles)}`]),
    `  timestamp ${timestamp} (${summary.time})`,
    ...(log === undefined ? [] : describeLog(log)).map((line) => `  ${line}`),
    ...(keyspace === undefined ? [] : [`  keyspace ${keyspace}`]),
    ...summary.bases.map((path) => `  needs ${path}`),
    "  without the cluster's settings, schedulers and store labels",
  ];
  console.log(lines.map(printable).join("\n"));
}

type Transfers = HostOptions & { readonly transfers: AbortController };

const hostOptions = ({ concurrency, quiet }: CommonFlags, gcTtlSeconds: number): Transfers => ({
  concurrency,
  gcTtlSeconds,
  quiet: quiet === true,
  transfers: new AbortController(),
});

/** The backup, and then its bases. */
function directoriesOf(
  path: string,
  flags: CommonFlags,
  { transfers }: Transfers,
): [BackupDirectory, ...BackupDirectory[]] {
  const at = (location: string): BackupDirectory => directoryAt(location, flags, transfers.signal);
  return [at(path), ...(flags.base ?? []).map(at)];
}

function rangeOf(flags: CommonFlags): KeyRange | undefined {
  if ((flags.prefix ?? flags.start ?? flags.end) === undefined) return undefined;
  const range = within(parseBounds(flags), parsePrefix(flags));
  if (isEmptyRange(range)) throw new CommandError(EXIT.usage, "the key range is empty");
  return range;
}
