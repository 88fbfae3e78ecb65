/** TiKV's key file: 256 bits as 64 hexadecimal digits. White space around them is ignored. */
import { readFileSync, statSync } from "node:fs";
import { problemOf } from "../problem.ts";
import { syncFile } from "../durable.ts";
import { decodeText } from "../text-file.ts";

const DIGITS = 64;
const MAX_BYTES = 4096;

/**
 * A string says what is wrong. It never quotes the file's content, and never suggests a new key:
 * the file may be the only copy of one that is in use.
 */
export function readKeyFile(path: string): Uint8Array | string {
  const malformed = (cause: string): string =>
    `the key file ${path} must hold ${DIGITS} hexadecimal digits, but ${cause}`;
  try {
    const stat = statSync(path);
    if (!stat.isFile()) return malformed("it is not a regular file");
    if (stat.size > MAX_BYTES) return malformed(`it has ${stat.size} bytes`);
    const text = decodeText(readFileSync(path)).trim();
    const other = text.search(/[^0-9a-f]/i);
    if (other >= 0) return malformed(`its character ${other + 1} is not one`);
    if (text.length !== DIGITS) return malformed(`it has ${text.length}`);
    // Data is about to depend on the key, and the program that wrote it may not have synced it.
    syncFile(path);
    return Uint8Array.fromHex(text);
  } catch (error) {
    const action = (error as NodeJS.ErrnoException).syscall === "fsync" ? "sync" : "read";
    return `cannot ${action} the key file ${path}: ${problemOf(error)}`;
  }
}
