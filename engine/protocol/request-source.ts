/** The values of `request_source` in a context that change what a store does. */
import type { Context } from "./gen/kvrpcpb.ts";
import type { TikvCall } from "./services.ts";

/** Marks the scans of backups, which stores run with what clients leave. */
export const BACKUP_SOURCE = "backup";

/** Marks the `CheckSecondaryLocks` of a store that finishes an expired asynchronous commit. */
export const FINISHER_SOURCE = "finisher";

/** Marks the get by which a subspace looks for a collection above it. It does without an answer. */
export const PROBE_SOURCE = "probe";

export const isBackupScan = ({ method, request }: TikvCall): boolean =>
  (method === "KvScan" && request.file !== undefined) ||
  ((method === "KvScan" || method === "RawScan") &&
    request.context?.requestSource === BACKUP_SOURCE);

/** Such a scan reads nothing, and has its region record the mark of a backup. */
export const isBackupMark = ({ method, request }: TikvCall): boolean =>
  method === "KvScan" && request.file !== undefined && request.file.mark !== 0n;

/** TiDB names the kind of each statement, as in `leader_external_Select`, or its own task. */
export const isFromTidb = ({ context }: { readonly context: Context | undefined }): boolean =>
  /(?:^|_)(?:external|internal)(?:_|$)/.test(context?.requestSource ?? "");
