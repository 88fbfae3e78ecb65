/** Keeps the files of backups off the threads that sync the logs of open databases. */
import { fileThreads } from "../objects/file-threads.ts";
import type { FileCalls } from "../objects/local.ts";

/**
 * Undefined under Node's permission model, which may forbid threads and does not cover them, and
 * in a host without shared memory.
 */
export const BACKUP_FILES: FileCalls | undefined =
  Reflect.get(process, "permission") === undefined && typeof SharedArrayBuffer === "function"
    ? fileThreads()
    : undefined;
