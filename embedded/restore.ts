/** Restores a backup into an embedded database. A new one appears only when it is complete. */
import { existsSync } from "node:fs";
import { rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { openChain } from "../backup/core/chain.ts";
import { keyOf } from "../client/core/bytes.ts";
import type { Cluster } from "../client/core/routing/cluster.ts";
import { ClientError } from "../client/core/errors.ts";
import { type BackupDirectory, sha256 } from "../backup/node/directory.ts";
import { checkLoadOptions } from "../backup/node/load.ts";
import { loadParts } from "../backup/node/load-parts.ts";
import { openLocation } from "../backup/node/locations.ts";
import { NOTHING_WRITTEN, notInBackup, notRestored } from "../backup/node/warnings.ts";
import { lockDirectory } from "../runtime/files/lock.ts";
import { syncDirectory } from "../runtime/objects/local.ts";
import { BACKUP_FILES } from "./backup-files.ts";
import { problemOf } from "../runtime/problem.ts";
import {
  asCall,
  basesGiven,
  checkedOptions,
  locationGiven,
  NAMED_TIMES,
  pathGiven,
  rangeGiven,
  RESTORE_RULES,
  type RestoreOptions,
  timeGiven,
} from "./backup-options.ts";
import { runOf } from "./backup.ts";
import { IN_MEMORY, openDatabase, TOOL_OPTIONS } from "./database.ts";
import {
  accessProblem,
  entriesOf,
  hideDatabase,
  MEMBER_DIRECTORY,
  RESTORE_DIRECTORY,
  STORE_DIRECTORY,
} from "./directory.ts";

export interface RestoreSummary {
  /** The database holds every commit up to this timestamp of the backup. */
  readonly timestamp: bigint;
  /** Without those that had expired, and with `replace` only those that differed. */
  readonly keys: number;
  /** With `replace`: the keys that the backup does not have. */
  readonly deleted?: number;
  /** What the command would warn of, if anything. Each is also emitted as a `RutileWarning`. */
  readonly warnings?: readonly string[];
}

/** What an interrupted restore may leave, in the order in which it is safe to remove. */
const UNFINISHED = [MEMBER_DIRECTORY, RESTORE_DIRECTORY];

export function restoreDatabase(
  from: string | URL,
  to: string | URL,
  given: RestoreOptions = {},
): Promise<RestoreSummary> {
  return asCall(RESTORE_RULES, async (warn) => {
    const location = locationGiven("the backup", from, warn);
    const path = pathGiven("the directory", to, warn);
    const options = checkedOptions(given, RESTORE_RULES);
    checkLoadOptions({ ...options, prefix: rangeGiven({ prefix: options.prefix })?.start });
    const open = (one: string): BackupDirectory =>
      openLocation(one, options, undefined, BACKUP_FILES);
    const bases = basesGiven(options, warn).map(open);
    const request = {
      at: NAMED_TIMES.find((name) => name === options.at) ?? timeGiven(options.at),
      mode: options.transactional === true ? ("transactional" as const) : undefined,
      bases,
      allowInexact: options.allowInexact === true,
      allowIncomplete: options.allowIncomplete === true,
      hasEtcdKeys: false,
      range: rangeGiven(options),
      addPrefix: keyOf(options.addPrefix ?? ""),
      replace: options.replace === true,
      allowsEarlyExpiry: options.allowEarlyExpiry === true,
      resume: false,
      verify: options.verify === true,
      chain: await openChain(open(location), bases, sha256),
    };
    const loaded = await withTargetDatabase(path, request.replace, (cluster) =>
      loadParts(
        runOf(() => cluster, options),
        { ...request, isEmbedded: true, warn },
      ),
    );
    [...loaded.leftOut.map(notInBackup), ...loaded.problems.map(notRestored)].forEach(warn);
    const { present, expired, deleted = 0 } = loaded.result;
    const keys = loaded.result.keys - (request.replace ? 0 : expired);
    if (keys + present + deleted === 0 && options.prefix !== undefined) warn(NOTHING_WRITTEN);
    return { timestamp: loaded.timestamp, keys, ...(request.replace && { deleted }) };
  });
}

/** Lets `fill` write to the closed database in `path` if it `exists`, or else to a new one. */
export async function withTargetDatabase<T>(
  path: string,
  exists: boolean,
  fill: (cluster: Cluster) => Promise<T>,
): Promise<T> {
  // An unset variable would put the folders into the working directory.
  if (path === "") throw new ClientError("misuse", "the name of the directory is empty");
  if (!exists) return withNewDatabase(path, fill);
  if (!existsSync(join(path, STORE_DIRECTORY))) {
    const text = `${path} holds no embedded database: it has no folder ${STORE_DIRECTORY}/`;
    throw new ClientError("misuse", accessProblem(path) ?? text);
  }
  const { cluster, database } = await openDatabase(path, TOOL_OPTIONS);
  return fill(cluster).finally(database.close);
}

/** Whether `withTargetDatabase` can make a new database in `path`. */
export function isVacant(path: string): boolean {
  if (path === IN_MEMORY) return false;
  try {
    return otherEntry(entriesOf(path)) === undefined;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "ENOENT";
  }
}

/** The first of a directory's entries that no interrupted restore has left. */
const otherEntry = (names: readonly string[]): string | undefined =>
  names.find((name) => !names.includes(RESTORE_DIRECTORY) || !UNFINISHED.includes(name));

/** Lets `fill` write a database in a folder of `path`, and then moves it there. */
async function withNewDatabase<T>(
  path: string,
  fill: (cluster: Cluster) => Promise<T>,
): Promise<T> {
  const staging = join(path, RESTORE_DIRECTORY);
  try {
    await clear(path, staging);
    const { cluster, database } = await openDatabase(staging, TOOL_OPTIONS);
    const result = await fill(cluster)
      .finally(database.close)
      .catch(async (error: unknown) => {
        await rm(staging, { recursive: true, force: true });
        throw error;
      });
    // The store's folder comes last: `open` takes it as the sign of a complete restore.
    for (const name of [MEMBER_DIRECTORY, STORE_DIRECTORY]) {
      await rename(join(staging, name), join(path, name));
      await syncDirectory(path);
    }
    await rm(staging, { recursive: true });
    hideDatabase(path);
    return result;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).syscall === undefined) throw error;
    throw new ClientError("refused", `cannot restore into ${path}: ${problemOf(error)}`);
  }
}

/** Removes what an interrupted restore has left, and refuses anything else. */
async function clear(path: string, staging: string): Promise<void> {
  const names = existsSync(path) ? entriesOf(path) : [];
  const other = otherEntry(names);
  if (other !== undefined)
    throw new ClientError("refused", `${path} is not empty: it holds ${JSON.stringify(other)}`);
  if (names.length === 0) return;
  // Another restore that is still running holds the lock of the staged store.
  const store = join(staging, STORE_DIRECTORY);
  const locked = existsSync(store) ? lockDirectory(store) : undefined;
  if (locked?.ok === false) throw new ClientError("refused", locked.detail);
  locked?.lock.release();
  for (const name of UNFINISHED) await rm(join(path, name), { recursive: true, force: true });
}
