/** Makes text from users and servers safe to print on a terminal. */
import { isUtf8 } from "node:buffer";

/** Controls, direction overrides, invisible characters, and all spaces but the ASCII one. */
const UNPRINTABLE = /(?! )[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}\ufffd]/gu;

const ESCAPES = Array.from(
  { length: 256 },
  (_, byte) => `\\x${byte.toString(16).padStart(2, "0")}`,
);

const escapeByte = (byte: number): string => ESCAPES[byte]!;

/** One line, with the UTF-8 bytes of each unprintable character as `\xNN`. */
export const printable = (text: string): string =>
  text.replace(UNPRINTABLE, (character) => Array.from(Buffer.from(character), escapeByte).join(""));

const CONTROLS = /(?![\n\t])[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}]/gu;
/** On a terminal, `node:assert` puts these into its messages. */
// oxlint-disable-next-line no-control-regex
const COLOURS = /\x1b\[[\d;]*m/g;

/**
 * Removes colours, and escapes control characters other than line feeds and tabs. Spaces and
 * joiners stay, because they occur in ordinary messages and in the paths of printed commands.
 */
export const printableLines = (text: string): string =>
  text.replace(COLOURS, "").replace(CONTROLS, printable);

/** One line of JSON. A bigint becomes a decimal string, which no parser rounds. */
export function printableJson(value: unknown): string {
  const text = JSON.stringify(value, (_, item: unknown) =>
    typeof item === "bigint" ? String(item) : item,
  );
  return text.replace(UNPRINTABLE, (character) =>
    Buffer.from(character, "utf16le").swap16().toString("hex").replace(/.{4}/g, "\\u$&"),
  );
}

/** UTF-8 text, with `\xNN` for any other byte and `\\` for a backslash. */
export function printableBytes(bytes: Uint8Array): string {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const isText = isUtf8(buffer);
  const text = buffer.toString(isText ? "utf8" : "latin1").replaceAll("\\", "\\\\");
  const shown = isText
    ? printable(text)
    : text.replace(/[^ -~]/g, (byte) => escapeByte(byte.charCodeAt(0)));
  // A space at either end would be invisible.
  return shown.replace(/^ | $/g, "\\x20");
}
