/** The backup of an open database, as `rutile backup` would write it. */
import type { Timestamp } from "../../engine/base/timestamp.ts";
import { takeBackup } from "../../engine/client/backup/backup.ts";
import { BackupError, DEFAULT_SIZES, refuse } from "../../engine/client/backup/ports.ts";
import type { Directory, Run } from "../../engine/client/backup/ports.ts";
import { TIMEOUT_MS } from "../../engine/client/backoff.ts";
import { Cluster } from "../../engine/client/cluster.ts";
import { ClientError } from "../../engine/client/errors.ts";
import { Ending } from "../../engine/client/signals.ts";
import { writeClusterFile } from "../backup/cluster-file.ts";
import { BackupDirectory, sha256 } from "../backup/directory.ts";

/** A complete backup. */
export interface BackupSummary {
  /** The backup holds every commit up to this timestamp, and no later one. */
  readonly timestamp: bigint;
  readonly keys: number;
  /** The size of its data files. */
  readonly bytes: number;
}

/** The reads share their thread with the application. */
const CONCURRENCY = 2;
/** How long a backup that has failed holds back GC. */
const GC_TTL_SECONDS = 60;
const NO_CLUSTER_STATE = { resourceGroups: [], ruleGroups: [], labelRules: [], leftOut: [] };

/** Without `at`, the snapshot is of now. */
export async function backUp(
  source: Cluster,
  endpoints: readonly string[],
  path: string,
  at?: Timestamp,
): Promise<BackupSummary> {
  const directory = new BackupDirectory(path);
  try {
    // Before the lock, which removes temporary files.
    const [name] = await directory.list();
    if (name !== undefined) refuse(`${path} is not empty: it holds ${JSON.stringify(name)}`);
    return await directory.whileLocked(() => copy(source, endpoints, directory, at));
  } catch (error) {
    throw clientErrorOf(error);
  }
}

export const clientErrorOf = (error: unknown): unknown =>
  error instanceof BackupError
    ? new ClientError(error.reason === "expired" ? "expired" : "refused", error.message)
    : error;

export const runOf = (connect: Run["connect"]): Run => ({
  connect,
  digest: sha256,
  stop: new Ending(),
  timeoutMs: TIMEOUT_MS,
  concurrency: CONCURRENCY,
  gcTtlSeconds: GC_TTL_SECONDS,
  sizes: DEFAULT_SIZES,
  onPhase: () => undefined,
});

/** For a simulation: reads what a backup reads, and drops the files. */
export function backUpToNowhere(
  source: Cluster,
  endpoints: readonly string[],
  path: string,
): Promise<BackupSummary> {
  const nothing = (): Promise<undefined> => Promise.resolve(undefined);
  const directory: Directory = {
    path,
    list: () => Promise.resolve([]),
    read: nothing,
    write: nothing,
    remove: nothing,
    pathTo: (other) => other.path,
    resolve: () => directory,
    folder: () => directory,
  };
  return copy(source, endpoints, directory);
}

async function copy(
  { ports, placement }: Cluster,
  endpoints: readonly string[],
  directory: Directory,
  at?: Timestamp,
): Promise<BackupSummary> {
  const run = runOf((mode, keyspace) => new Cluster(ports, endpoints, mode, keyspace));
  const [{ timestamp, files }] = await takeBackup(run, {
    directory,
    keyspace: placement.keyspaceName,
    timestamp: at,
    bases: [],
    resume: false,
    verify: false,
    onPlanned: (plan) => writeClusterFile(plan, NO_CLUSTER_STATE),
  });
  const keys = files.reduce((sum, { puts }) => sum + puts, 0);
  return { timestamp, keys, bytes: files.reduce((sum, { bytes }) => sum + bytes, 0) };
}
