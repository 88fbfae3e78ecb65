/** The actions of `rutile backup` and `rutile restore`: from flags to requests, and the summary. */
import { withoutExample } from "../../backup/core/coverage.ts";
import { isEmptyRange, type KeyRange, within } from "../../engine/base/range.ts";
import type { Timestamp } from "../../engine/base/timestamp.ts";
import { type Chain, checkFiles, openChain, type Stored } from "../../backup/core/chain.ts";
import { checkLog, logExtent } from "../../backup/core/point-in-time.ts";
import type { RestoreWays } from "../../backup/core/file-uploads.ts";
import { refuse, type Run } from "../../backup/core/ports.ts";
import type { Scope } from "../../backup/core/manifest.ts";
import type { Ways } from "../../backup/core/store-files.ts";
import {
  type BoundFlags,
  parseBounds,
  parseKey,
  parsePrefix,
  subspaceHint,
} from "../common/keys.ts";
import { type ConnectionFlags, connectionOf } from "../common/connection.ts";
import { CommandError, EXIT } from "../common/failure.ts";
import { reachCluster } from "../common/pd-http.ts";
import { repairOfFlags } from "../collections/option.ts";
import { printableJson } from "../../runtime/printable.ts";
import type { Address } from "../../runtime/network/address.ts";
import {
  CLUSTER_FILE,
  type ClusterFile,
  countsOf,
  NO_PLACEMENT,
  type PlacementState,
  readClusterFile,
} from "../../backup/node/cluster-file.ts";
import { indexClauses, indexFields } from "../../backup/node/collection-definitions.ts";
import type { BackupDirectory } from "../../backup/node/directory.ts";
import { checkLoadOptions } from "../../backup/node/load.ts";
import { loadParts, type PartsRequest } from "../../backup/node/load-parts.ts";
import { openParts } from "../../backup/node/parts.ts";
import { logRequest, newMark, saveBackup, saveClusterFile } from "../../backup/node/save.ts";
import { describeTimestamp, timeOf } from "../../backup/node/times.ts";
import { NOTHING_WRITTEN, notInBackup, notRestored } from "../../backup/node/warnings.ts";
import { type AcceptingFlags, isOfWholeCluster, modeOf } from "./completeness.ts";
import { type HostOptions, withRun } from "./host.ts";
import { directoryAt, type LocationFlags } from "./locations.ts";
import { follow } from "./log.ts";
import { PdAccess } from "./pd-access.ts";
import {
  describePermissions,
  readPermissions,
  restorePermissions,
  skippedPermissions,
  wouldBeOpen,
} from "./permissions.ts";
import {
  createKeyspaces,
  describeCounts,
  readOtherKeys,
  type RestoredPlacement,
  restorePlacement,
  savePlacement,
} from "./placement.ts";
import { formatSize, plural, warn } from "../common/progress.ts";
import {
  abandonRestore,
  beginRestore,
  endRestore,
  lacksOfRestores,
  restoresIn,
} from "./restore-records.ts";
import type { RestoreRecord } from "./restore-records.ts";
import { describeRestoreWays, locator } from "./restored-files.ts";
import { joinWays, storeLocation } from "./store-files.ts";
import { printBackup } from "./summary.ts";

interface CommonFlags extends ConnectionFlags, BoundFlags, LocationFlags, AcceptingFlags {
  readonly base?: readonly string[];
  readonly resume?: true;
  readonly verify?: true;
  readonly concurrency: number;
  readonly json?: true;
  readonly quiet?: true;
}

export interface BackupFlags extends CommonFlags {
  readonly skipDisabled?: true;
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
  readonly allKeyspaces?: true;
  readonly replaceRaw?: true;
  readonly abandon?: true;
  readonly placement?: boolean;
  readonly permissions?: true;
  readonly fromKeyspace?: string;
  readonly allowUnprotected?: true;
  readonly at?: Timestamp | "latest" | "snapshot";
  readonly allowInexact?: true;
  readonly allowEarlyExpiry?: true;
  readonly repair?: string;
}

/** A resumed restore does not need the barrier of an earlier run. */
const RESTORE_GC_TTL_SECONDS = 300;
const FLUSH_INTERVAL_MS = 10_000;
const UNPROTECTED =
  "the backup's cluster enforced permissions, but this one does not on every store: enforce them here, or accept that with --allow-unprotected";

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
    locate: (one: BackupDirectory) =>
      storeLocation(one, flags, connectionOf(flags).options.tls !== undefined),
    mark: newMark(),
    onWays: (taken: Ways) => void (ways = ways === undefined ? taken : joinWays(ways, taken)),
    mode: modeOf(flags),
    skipDisabled: flags.skipDisabled === true,
    warn,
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
  const checked = await withRun(connection, options, async (run) => {
    const pd = (of: Run): PdAccess => new PdAccess(of, connection);
    // A restore may finish between the choice of the timestamp and the reading of the state.
    const earlier = flags.verifyOnly ? [] : await restoresIn(pd(run));
    const stateOf = (plan: Stored): Promise<ClusterFile> => clusterState(pd(run), plan, earlier);
    if (flags.follow) {
      const onPlanned = async (plan: Stored): Promise<void> => {
        for (const what of await saveClusterFile(run, plan, await stateOf(plan)))
          warn(notInBackup(withoutExample(what)));
      };
      const own = { flushInterval: FLUSH_INTERVAL_MS, ...flags };
      await directory.whileLocked(async () => {
        const logged = await logRequest(run, { ...request, stateOf });
        await follow(run, { ...logged, mark: request.mark, onPlanned }, own, {
          etcdKeys: (search) => readOtherKeys(pd(search)),
          restores: async (search, of) => lacksOfRestores(await restoresIn(pd(search)), of),
        });
      });
      return undefined;
    }
    const chains = flags.verifyOnly
      ? await verifyFiles(run, directory, bases)
      : await saveBackup(run, { ...request, stateOf });
    const [[found]] = chains;
    const extent = flags.verifyOnly && (await logExtent(run, found));
    const log = extent && extent.segments > 0 ? await checkLog(run, found, extent) : undefined;
    return [chains, await readClusterFile(found), log] as const;
  });
  if (checked !== undefined) printBackup(...checked, ways, flags);
}

async function verifyFiles(
  run: Run,
  directory: BackupDirectory,
  bases: readonly BackupDirectory[],
): Promise<readonly [Chain, ...Chain[]]> {
  const own = await openChain(directory, bases, run.digest);
  const chains = [own, ...(await openParts(own, bases, run.digest))] as const;
  for (const chain of chains) await checkFiles(run, chain, chain[0]);
  return chains;
}

async function clusterState(
  pd: PdAccess,
  plan: Stored,
  earlier: readonly RestoreRecord[],
): Promise<ClusterFile> {
  const lacks = lacksOfRestores([...earlier, ...(await restoresIn(pd))], plan);
  return { ...(await savePlacement(pd, plan)), permissions: await readPermissions(pd), lacks };
}

export async function restore(path: string, flags: RestoreFlags): Promise<void> {
  const { at } = flags;
  checkLoadOptions(flags);
  const options = hostOptions(flags, RESTORE_GC_TTL_SECONDS);
  const [directory, ...bases] = directoriesOf(path, flags, options);
  if (flags.abandon) return abandon(directory.path, flags, options);
  const ways: string[] = [];
  const locate = locator(flags, () => connectionOf(flags).options.tls !== undefined);
  const fields = {
    onWays(taken: RestoreWays) {
      if (flags.dataDir === undefined) ways.push(...describeRestoreWays(taken));
    },
    repair: await repairOfFlags(flags),
    at,
    mode: modeOf(flags),
    fromKeyspace: flags.fromKeyspace,
    allowInexact: flags.allowInexact === true,
    range: rangeOf(flags),
    addPrefix: parseKey(flags.addPrefix, flags, "--add-prefix"),
    replace: flags.replace === true,
    allKeyspaces: flags.allKeyspaces === true,
    replaceRaw: flags.replaceRaw === true,
    allowIncomplete: flags.allowIncomplete === true,
    allowsEarlyExpiry: flags.allowEarlyExpiry === true,
    keyspace: flags.keyspace,
    resume: flags.resume === true,
    verify: flags.verify === true,
  };
  const outcome = await withTarget(flags, { ...options, rereadsFiles: true }, async (run, pd) => {
    const chain = await openChain(directory, bases, run.digest);
    const prepare = async (file: ClusterFile | undefined, scopes: readonly Scope[]) => {
      if (file === undefined && flags.placement === true)
        refuse(`${directory.path} has no ${CLUSTER_FILE}`);
      if (pd === undefined) return;
      if (!flags.allowUnprotected && (await wouldBeOpen(pd, file?.permissions)))
        refuse(UNPROTECTED);
      if (chain[0].spans?.includes("keyspace") === true && flags.keyspace === undefined)
        await createKeyspaces(
          pd,
          run,
          scopes.flatMap(({ keyspace }) => keyspace ?? []),
        );
    };
    let targets: readonly Scope[] = [];
    const onBegin = async (begun: readonly Scope[]): Promise<void> => {
      targets = begun;
      if (pd !== undefined) await beginRestore(pd, directory.path, targets);
    };
    const isEmbedded = pd === undefined;
    const hasEtcdKeys = !isEmbedded && (flags.placement ?? isWholeCluster(chain[0], fields));
    const request = { ...fields, chain, bases, isEmbedded, hasEtcdKeys, prepare, onBegin, warn };
    // An embedded store runs in this process, and reads no storage itself.
    const { file, ...loaded } = await loadParts(pd ? { ...run, locate } : run, request);
    if (pd === undefined)
      return { ...loaded, restored: NO_PLACEMENT, access: { users: 0, roles: 0, problems: [] } };
    const saved = file ?? NO_PLACEMENT;
    const remedy = (flag: string): string => remedyOf(flag, flags, loaded);
    const placement = hasEtcdKeys
      ? await restorePlacement(pd, saved)
      : skippedPlacement(saved, remedy("--placement"));
    const access =
      flags.permissions === true
        ? await restorePermissions(pd, file?.permissions)
        : skippedPermissions(file?.permissions, remedy("--permissions"));
    await endRestore(pd, targets);
    return { ...loaded, ...placement, access };
  });
  const { result, timestamp, inexact, leftOut, indexes, restored, problems, access } = outcome;
  if (!flags.json) for (const what of leftOut) warn(notInBackup(what));
  const missing = [...problems, ...access.problems];
  const lacksPlacement = flags.placement === true && problems.length > 0;
  const fails = lacksPlacement || (flags.permissions === true && access.problems.length > 0);
  if (fails || !flags.json) for (const what of missing) warn(notRestored(what));
  if (fails) {
    const loss = fields.replace ? ", before clients write: --replace would undo their writes" : "";
    throw new CommandError(
      EXIT.refused,
      `the keys were restored, but not all ${lacksPlacement ? "placement state" : "users and roles"}: remove the causes and repeat the command with --resume${loss}`,
    );
  }
  const counts = countsOf(restored);
  const clauses = [`restored ${plural(result.keys, "key")} (${formatSize(result.bytes)})`];
  const hasTime = at !== undefined || outcome.isFromLog;
  if (hasTime) clauses[0] += ` as of ${describeTimestamp(timestamp)}`;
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
    ...(hasTime && { timestamp, time: timeOf(timestamp), inexact }),
    verified: fields.verify,
    ...counts,
    leftOut,
    ...(flags.permissions && { users, roles }),
    notRestored: missing,
    ...indexFields(indexes),
  };
  console.log(flags.json ? printableJson(summary) : clauses.join("; "));
}

async function abandon(path: string, flags: RestoreFlags, options: HostOptions): Promise<void> {
  if (!(await withTarget(flags, options, (_, pd) => abandonRestore(pd!, path))))
    throw new CommandError(EXIT.negative, `no restore of ${path} is unfinished: see ctl health`);
  const text = `abandoned the restore of ${path}; its keys stay, and so do the marks of indexes`;
  console.log(flags.json ? printableJson({ abandoned: path }) : text);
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
  const { withTargetDatabase } = await import("../../embedded/restore.ts");
  return await withTargetDatabase(dataDir, replace === true, (embedded) =>
    withRun(connectionOf(flags), { ...options, embedded }, (run) => work(run, undefined)),
  );
}

/** Rules and labels name key ranges, so they fit only if every key returns to its place. */
function isWholeCluster(
  stored: Stored,
  request: Pick<PartsRequest, "range" | "addPrefix" | "keyspace" | "fromKeyspace">,
): boolean {
  const { range, addPrefix, keyspace, fromKeyspace } = request;
  const hasAllKeyspaces = stored.keyspace === undefined || (keyspace ?? fromKeyspace) === undefined;
  return isOfWholeCluster(stored) && range === undefined && addPrefix === "" && hasAllKeyspaces;
}

/** How to get what only `flag` restores. A repeated `--replace` would undo the writes since. */
function remedyOf(
  flag: string,
  { replace }: RestoreFlags,
  { isFromLog, timestamp }: { readonly isFromLog: boolean; readonly timestamp: bigint },
): string {
  if (replace === true) return `${flag} was not given`;
  const at = isFromLog ? ` --at ${timestamp}` : "";
  return `before clients write, repeat the command with --resume ${flag}${at}`;
}

function skippedPlacement(saved: PlacementState, remedy: string): RestoredPlacement {
  const what = describeCounts(countsOf(saved));
  return { restored: NO_PLACEMENT, problems: what === "" ? [] : [`${what} (${remedy})`] };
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
