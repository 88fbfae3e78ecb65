/** Keeps the files of backups off the threads that sync the logs of open databases. */
import { fileThreads } from "../runtime/objects/file-threads.ts";
import type { FileCalls } from "../runtime/objects/local.ts";

/**
 * Node's permission model may forbid threads, and does not cover them. In Deno, a file descriptor
 * is valid only on the thread that opened it.
 */
const canUseThreads =
  Reflect.get(process, "permission") === undefined &&
  process.versions["deno"] === undefined &&
  typeof SharedArrayBuffer === "function";

export const BACKUP_FILES: FileCalls | undefined = canUseThreads ? fileThreads() : undefined;
