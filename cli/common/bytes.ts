/**
 * Binary keys and values on the command line. `parseBytes` reads what `formatBytes` prints, and
 * no printed text has a character that a terminal acts on or hides.
 */
import { Option } from "commander";
import { CommandError, EXIT } from "./failure.ts";
import { printableBytes } from "../../runtime/printable.ts";

const ENCODINGS = ["escaped", "literal", "hex", "base64", "tuple"] as const;
/**
 * `escaped` is UTF-8 text with `\xNN` for any byte and `\\` for a backslash. In `literal` a
 * backslash is itself, so what it prints for other bytes than text cannot be read back. `tuple`
 * differs from `escaped` only for keys: see `keys.ts`.
 */
export type Encoding = (typeof ENCODINGS)[number];

export interface EncodingFlags {
  readonly encoding: Encoding;
  /** Set if the user has chosen it. Text that looks like another encoding is then no mistake. */
  readonly isEncodingNamed?: true;
}

export const encodingOption = (): Option =>
  new Option(
    "--encoding <name>",
    'of keys and values; escaped is text with \\xNN and \\\\, literal is text as typed, tuple has keys such as ["links",1]',
  )
    .choices(ENCODINGS)
    .env("RUTILE_ENCODING")
    .implies({ isEncodingNamed: true })
    .default("escaped");

/** Throws a usage error that names `what`, such as "--start". */
export function parseBytes(text: string, encoding: Encoding, what: string): Uint8Array {
  const refuse = (problem: string): never => {
    throw new CommandError(EXIT.usage, `${what} ${problem}`);
  };
  if (encoding === "hex" || encoding === "base64") {
    // Buffer skips what it cannot decode.
    const bytes = Buffer.from(text, encoding);
    const expected = encoding === "hex" ? text.toLowerCase() : text;
    if (bytes.toString(encoding) !== expected) refuse(`is not valid ${encoding}`);
    return new Uint8Array(bytes);
  }
  // Node has already replaced an argument's invalid bytes by U+FFFD.
  if (text.includes("\ufffd"))
    refuse(
      `is not valid UTF-8: write such bytes as \\xNN${encoding === "literal" ? ", without --encoding literal" : ""}`,
    );
  if (encoding === "literal") return new Uint8Array(Buffer.from(text));
  const decoded = Buffer.from(text)
    .toString("latin1")
    .replace(/\\(\\|x[\da-fA-F]{2}|[0-3][0-7]{2})?/g, (_, code: string | undefined) => {
      if (code === undefined)
        return refuse(
          "has an invalid escape: use \\xNN or \\\\, or --encoding literal for text as typed",
        );
      if (code === "\\") return code;
      return String.fromCharCode(Number(code.startsWith("x") ? `0${code}` : `0o${code}`));
    });
  return new Uint8Array(Buffer.from(decoded, "latin1"));
}

export function formatBytes(bytes: Uint8Array, encoding: Encoding = "escaped"): string {
  if (encoding === "escaped" || encoding === "tuple") return printableBytes(bytes);
  if (encoding === "literal") return printableBytes(bytes).replaceAll("\\\\", "\\");
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString(encoding);
}
