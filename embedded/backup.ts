/** The backup of an open database, as `rutile backup` would write it. */
import type { Timestamp } from "../engine/base/timestamp.ts";
import { whole } from "../client/core/arguments.ts";
import { takeBackup } from "../backup/core/backup.ts";
import type { Chain } from "../backup/core/chain.ts";
import { DEFAULT_SIZES, refuse } from "../backup/core/ports.ts";
import type { Directory, Run } from "../backup/core/ports.ts";
import { TIMEOUT_MS } from "../client/core/calls/backoff.ts";
import { Cluster } from "../client/core/routing/cluster.ts";
import { Ending } from "../client/core/calls/signals.ts";
import { NO_PLACEMENT, readClusterFile } from "../backup/node/cluster-file.ts";
import { type BackupDirectory, sha256 } from "../backup/node/directory.ts";
import { openLocation } from "../backup/node/locations.ts";
import { newMark, saveBackup } from "../backup/node/save.ts";
import { backupWarnings, leftOutOf, notInBackup } from "../backup/node/warnings.ts";
import { BACKUP_FILES } from "./backup-files.ts";
import {
  asCall,
  BACKUP_RULES,
  type BackupOptions,
  basesGiven,
  emitWarning,
  checkedOptions,
  locationGiven,
  rangeGiven,
  timeGiven,
} from "./backup-options.ts";

export interface BackupSummary {
  /** The backup holds every commit up to this timestamp, and no later one. */
  readonly timestamp: bigint;
  /** With `base`, only those that have changed. */
  readonly keys: number;
  /** The size of its data files. */
  readonly bytes: number;
  /** What the command would warn of, if anything. Each is also emitted as a `RutileWarning`. */
  readonly warnings?: readonly string[];
}

/** The reads share their thread with the application. */
const CONCURRENCY = 2;
/** How long a backup that has failed holds back GC. */
const GC_TTL_MS = 60_000;
const MAX_GC_TTL_MS = 7 * 86_400_000;
const NAME = "the directory of a backup";

/** A read-only database passes `latest`, which lies below all commits of a later writer. */
export function backUp(
  source: Cluster,
  endpoints: readonly string[],
  location: string,
  latest?: Timestamp,
  given: BackupOptions = {},
): Promise<BackupSummary> {
  return asCall(BACKUP_RULES, async (warn) => {
    const { run, options, request } = prepare(source, endpoints, given);
    const { timestamp = latest } = request;
    if (latest !== undefined && timestamp! > latest)
      refuse(`timestamp ${timestamp} is ahead of the read-only database (${latest})`);
    const { closed } = source.ports;
    const at = (one: string): BackupDirectory =>
      openLocation(one, options, closed instanceof AbortSignal ? closed : undefined, BACKUP_FILES);
    const directory = at(locationGiven(NAME, location, warn));
    const bases = basesGiven(options, warn).map(at);
    const [resume, verify] = [options.resume === true, options.verify === true];
    // Before the lock, which removes temporary files.
    const [name] = resume ? [] : await directory.list();
    if (name !== undefined)
      refuse(`${directory.path} is not empty: it holds ${JSON.stringify(name)}`);
    const stateOf = () => Promise.resolve({ ...NO_PLACEMENT, leftOut: [] });
    const chains = await saveBackup(run, {
      ...request,
      // An embedded database has no other keys.
      mode: "transactional",
      timestamp,
      directory,
      bases,
      resume,
      verify,
      mark: latest === undefined ? newMark() : undefined,
      stateOf,
      warn,
    });
    const [chain] = chains;
    backupWarnings(chains).forEach(warn);
    for (const what of leftOutOf(await readClusterFile(chain[0]))) warn(notInBackup(what));
    return summaryOf(chain);
  });
}

/** For a simulation: reads what a full backup reads, and drops the files. */
export async function backUpToNowhere(
  source: Cluster,
  endpoints: readonly string[],
  location: string,
  given: BackupOptions = {},
): Promise<BackupSummary> {
  const nothing = (): Promise<undefined> => Promise.resolve(undefined);
  const directory: Directory = {
    path: locationGiven(NAME, location, emitWarning),
    list: () => Promise.resolve([]),
    read: nothing,
    write: nothing,
    remove: nothing,
    pathTo: (other) => other.path,
    resolve: () => directory,
    folder: () => directory,
  };
  const { run, request } = prepare(source, endpoints, given);
  const fixed = { directory, bases: [], resume: false, verify: false };
  return summaryOf(await takeBackup(run, { ...request, ...fixed }));
}

export const runOf = (connect: Run["connect"], options: BackupOptions): Run => ({
  connect,
  digest: sha256,
  stop: new Ending(),
  timeoutMs: options.timeoutMs ?? TIMEOUT_MS,
  concurrency: options.concurrency ?? CONCURRENCY,
  gcTtlSeconds: Math.floor(
    whole("gcTtlMs", options.gcTtlMs ?? GC_TTL_MS, 2000, MAX_GC_TTL_MS) / 1000,
  ),
  sizes: DEFAULT_SIZES,
  onPhase: () => undefined,
});

function prepare(
  { ports, placement }: Cluster,
  endpoints: readonly string[],
  given: BackupOptions,
) {
  const options = checkedOptions(given, BACKUP_RULES);
  // The database's own client warns of the clock.
  const quiet = { ...ports, warn: () => undefined };
  const run = runOf((mode, keyspace) => new Cluster(quiet, endpoints, mode, keyspace), options);
  const [range, timestamp] = [rangeGiven(options), timeGiven(options.timestamp)];
  return { run, options, request: { keyspace: placement.keyspaceName, range, timestamp } };
}

function summaryOf([{ timestamp, files }]: Chain): BackupSummary {
  const keys = files.reduce((sum, { puts }) => sum + puts, 0);
  return { timestamp, keys, bytes: files.reduce((sum, { bytes }) => sum + bytes, 0) };
}
