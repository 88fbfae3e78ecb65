/**
 * Binary keys and values on the command line. `parseBytes` reads what `formatBytes` prints, and
 * no printed text has a character that a terminal acts on or hides.
 */
import { Option } from "commander";
import { CommandError, EXIT } from "./failure.ts";
import { printableBytes } from "../../runtime/cli/printable.ts";

const ENCODINGS = ["escaped", "hex", "base64"] as const;
/** `escaped` is UTF-8 text with `\xNN` for any byte and `\\` for a backslash. */
export type Encoding = (typeof ENCODINGS)[number];

export interface EncodingFlags {
  readonly encoding: Encoding;
}

export const encodingOption = (): Option =>
  new Option("--encoding <name>", "of keys and values; escaped is text with \\xNN and \\\\")
    .choices(ENCODINGS)
    .default("escaped");

/** Throws a usage error that names `what`, such as "--start". */
export function parseBytes(text: string, encoding: Encoding, what: string): Uint8Array {
  const refuse = (problem: string): never => {
    throw new CommandError(EXIT.usage, `${what} ${problem}`);
  };
  if (encoding !== "escaped") {
    // Buffer skips what it cannot decode.
    const bytes = Buffer.from(text, encoding);
    const expected = encoding === "hex" ? text.toLowerCase() : text;
    if (bytes.toString(encoding) !== expected) refuse(`is not valid ${encoding}`);
    return new Uint8Array(bytes);
  }
  // Node has already replaced an argument's invalid bytes by U+FFFD.
  if (text.includes("\ufffd")) refuse("is not valid UTF-8: write such bytes as \\xNN");
  const decoded = Buffer.from(text)
    .toString("latin1")
    .replace(/\\(\\|x[\da-fA-F]{2}|[0-3][0-7]{2})?/g, (_, code: string | undefined) => {
      if (code === undefined) return refuse("has an invalid escape: use \\xNN or \\\\");
      if (code === "\\") return code;
      return String.fromCharCode(Number(code.startsWith("x") ? `0${code}` : `0o${code}`));
    });
  return new Uint8Array(Buffer.from(decoded, "latin1"));
}

export const formatBytes = (bytes: Uint8Array, encoding: Encoding = "escaped"): string =>
  encoding === "escaped"
    ? printableBytes(bytes)
    : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString(encoding);
