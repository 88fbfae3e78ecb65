/** Marks the scans of backups, which stores run with what clients leave. */
import type { TikvCall } from "./services.ts";

/** The `request_source` in their context. */
export const BACKUP_SOURCE = "backup";

export const isBackupScan = ({ method, request }: TikvCall): boolean =>
  (method === "KvScan" && request.file !== undefined) ||
  ((method === "KvScan" || method === "RawScan") &&
    request.context?.requestSource === BACKUP_SOURCE);

/** Such a scan reads nothing, and has its region record the mark of a backup. */
export const isBackupMark = ({ method, request }: TikvCall): boolean =>
  method === "KvScan" && request.file !== undefined && request.file.mark !== 0n;
