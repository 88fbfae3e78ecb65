/**
 * `rutile/embedded`: a database in the application's process. See docs/build/embedded.md. It is a
 * library: it prints nothing, and leaves signals, flags and the exit to the application.
 */
/// <reference lib="esnext.disposable" preserve="true" />
import { ClientError } from "../client/core/errors.ts";
import { TxnClient } from "../client/core/txn/txn-client.ts";
import { simulatedHost } from "../client/node/override.ts";
import { pathWarning } from "../runtime/path-mistakes.ts";
import type { BackupOptions, RestoreOptions, TransferOptions } from "./backup-options.ts";
import type { BackupSummary } from "./backup.ts";
import { type Database, type LogEntry, openDatabase, type OpenOptions } from "./database.ts";
import type { RestoreSummary } from "./restore.ts";

export { ClientError, TxnClient };
export type { BackupSummary, Database, LogEntry, OpenOptions, RestoreSummary };
export type { BackupOptions, RestoreOptions, TransferOptions };

/**
 * Opens the database in `directory`, or creates one if that is missing or empty, unless `readOnly`
 * or `create` forbids it. `":memory:"` makes a new database that keeps its files in memory. Rejects
 * with a `ClientError`. Code that runs in a simulation (`rutile/sim`) gets a client of the
 * simulated cluster, and no directory is touched.
 */
export async function open(
  directory: string | URL,
  options: OpenOptions = {},
): Promise<Database & AsyncDisposable> {
  const warning = pathWarning("the directory of open", directory);
  if (warning !== undefined)
    process.emitWarning(
      `${warning}. A file URL must be a URL object, and a server needs connectTxn`,
      "RutileWarning",
    );
  return (await openDatabase(directory, options)).database;
}

/**
 * Makes a database from a backup, in `directory`, which must be missing or empty. If the backup has
 * a log, it goes to the end of that, unless `at` names another time. `open` refuses the directory
 * until it is complete. Rejects with a `ClientError`.
 */
export async function restore(
  backup: string | URL,
  directory: string | URL,
  options: RestoreOptions = {},
): Promise<RestoreSummary> {
  if (simulatedHost() !== undefined)
    throw new ClientError("refused", "a simulation has no files to restore");
  return (await import("./restore.ts")).restoreDatabase(backup, directory, options);
}
