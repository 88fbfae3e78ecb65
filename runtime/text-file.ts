/** Decodes the text files of users: UTF-8, or the UTF-16 that Windows PowerShell writes. */

/** No UTF-8 text has the first byte of UTF-16's byte order mark. */
export const encodingOf = (start: Uint8Array): string =>
  start[0] === 0xff ? "utf-16le" : start[0] === 0xfe ? "utf-16be" : "utf-8";

/** Drops a byte order mark, and replaces invalid bytes with U+FFFD. */
export const decodeText = (bytes: Uint8Array): string =>
  new TextDecoder(encodingOf(bytes)).decode(bytes);

/** For readers that name the line of an invalid byte themselves. UTF-8 stays as it is. */
export const asUtf8 = (bytes: Uint8Array): Uint8Array =>
  encodingOf(bytes) === "utf-8" ? bytes : Buffer.from(decodeText(bytes));

/** An error names the line. */
export function parseJson(bytes: Uint8Array): unknown {
  const text = decodeText(bytes);
  try {
    return JSON.parse(text);
  } catch (error) {
    const message = (error as Error).message.replace(/\s+/g, " ");
    const position = /at position (\d+)/.exec(message)?.[1];
    const line =
      position === undefined
        ? ""
        : ` in line ${text.slice(0, Number(position)).split("\n").length}`;
    throw new Error(`invalid JSON${line}: ${message}`, { cause: error });
  }
}
