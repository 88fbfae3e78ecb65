/** Restores a backup into a new embedded database, which appears only when it is complete. */
import { existsSync } from "node:fs";
import { rename, rm } from "node:fs/promises";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { EMPTY_KEY } from "../../engine/base/bytes.ts";
import { misuse } from "../../engine/client/arguments.ts";
import { openChain } from "../../engine/client/backup/chain.ts";
import { refuse } from "../../engine/client/backup/ports.ts";
import { restoreBackup, type RestoreRequest } from "../../engine/client/backup/restore.ts";
import type { Cluster } from "../../engine/client/cluster.ts";
import { ClientError } from "../../engine/client/errors.ts";
import { BackupDirectory, sha256 } from "../backup/directory.ts";
import { lockDirectory } from "../files/lock.ts";
import { syncDirectory } from "../objects/local.ts";
import { problemOf } from "../problem.ts";
import { clientErrorOf, runOf } from "./backup.ts";
import { openDatabase, TOOL_OPTIONS } from "./database.ts";
import { entriesOf, MEMBER_DIRECTORY, RESTORE_DIRECTORY, STORE_DIRECTORY } from "./directory.ts";

/** A complete restore. */
export interface RestoreSummary {
  /** The database holds every commit up to this timestamp of the backup. */
  readonly timestamp: bigint;
  /** Without those that had expired. */
  readonly keys: number;
}

export async function restoreDatabase(
  from: string | URL,
  to: string | URL,
): Promise<RestoreSummary> {
  const [backup, path] = [pathOf("the backup", from), pathOf("the directory", to)];
  try {
    const chain = await openChain(new BackupDirectory(backup), [], sha256);
    const request = embeddedRequest({ chain, addPrefix: EMPTY_KEY, resume: false, verify: false });
    const { keys } = await withNewDatabase(path, (cluster) =>
      restoreBackup(
        runOf(() => cluster),
        request,
      ),
    );
    return { timestamp: chain[0].timestamp, keys };
  } catch (error) {
    throw clientErrorOf(error);
  }
}

function pathOf(name: string, path: string | URL): string {
  if (path instanceof URL && path.protocol === "file:") return fileURLToPath(path);
  const isPath = typeof path === "string" && !/^$|^\w+:\/\/|^:memory:$/.test(path);
  return isPath ? resolve(path) : misuse(name, "a path on a disk, or a file URL", path);
}

/** An embedded store ingests no files, so the keys are committed in transactions. */
export function embeddedRequest(request: RestoreRequest): RestoreRequest {
  const [{ mode, apiVersion }] = request.chain;
  if (mode === "raw") refuse("an embedded database holds no raw data");
  if (apiVersion !== 1)
    refuse("an embedded database has no keyspaces: copy one with ctl export and ctl import");
  return { ...request, replace: true };
}

/** Lets `fill` write a database in a folder of `path`, and then moves it there. */
export async function withNewDatabase<T>(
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
    return result;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).syscall === undefined) throw error;
    throw new ClientError("refused", `cannot restore into ${path}: ${problemOf(error)}`);
  }
}

/** Removes what an interrupted restore has left, and refuses anything else. */
async function clear(path: string, staging: string): Promise<void> {
  const names = existsSync(path) ? entriesOf(path) : [];
  const own = names.includes(RESTORE_DIRECTORY) ? [RESTORE_DIRECTORY, MEMBER_DIRECTORY] : [];
  const other = names.find((name) => !own.includes(name));
  if (other !== undefined)
    throw new ClientError("refused", `${path} is not empty: it holds ${JSON.stringify(other)}`);
  if (names.length === 0) return;
  // Its lock refuses this while another restore runs.
  const store = join(staging, STORE_DIRECTORY);
  const locked = existsSync(store) ? lockDirectory(store) : undefined;
  if (locked?.ok === false) throw new ClientError("refused", locked.detail);
  locked?.lock.release();
  for (const name of own.toReversed()) await rm(join(path, name), { recursive: true, force: true });
}
