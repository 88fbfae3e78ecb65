/** TiKV's key file: 256 bits as 64 hexadecimal digits, and a newline. */
import { readFileSync, statSync } from "node:fs";
import { problemOf } from "../problem.ts";

const MAX_BYTES = 66;

/** A string says what is wrong. It never quotes the file's content. */
export function readKeyFile(path: string): Uint8Array | string {
  const malformed = `the key file ${path} must hold 64 hexadecimal digits and a newline; make one with: openssl rand -hex 32`;
  try {
    const stat = statSync(path);
    if (!stat.isFile() || stat.size > MAX_BYTES) return malformed;
    const digits = /^([0-9a-f]{64})(?:\r?\n)?$/i.exec(readFileSync(path, "latin1"))?.[1];
    return digits === undefined ? malformed : new Uint8Array(Buffer.from(digits, "hex"));
  } catch (error) {
    return `cannot read the key file ${path}: ${problemOf(error)}`;
  }
}
