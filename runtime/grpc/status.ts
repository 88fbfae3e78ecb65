/**
 * gRPC status codes, and the encoding of the `grpc-message` trailer: UTF-8, in which `%` and bytes
 * outside printable ASCII are percent-encoded.
 */

import {
  INTERNAL,
  PERMISSION_DENIED,
  UNAUTHENTICATED,
  UNAVAILABLE,
  UNIMPLEMENTED,
  UNKNOWN,
} from "../../engine/protocol/status.ts";

export * from "../../engine/protocol/status.ts";

/**
 * Clients accept at least 8 KiB of headers. Larger ones may leave their calls hanging.
 */
const MAX_MESSAGE_BYTES = 4096;

/** Truncates a long message. */
export function encodeStatusMessage(message: string): string {
  let text = "";
  for (const character of message) {
    const encoded = /[\x20-\x24\x26-\x7e]/.test(character) ? character : escaped(character);
    if (text.length + encoded.length > MAX_MESSAGE_BYTES) break;
    text += encoded;
  }
  return text;
}

const escaped = (character: string): string =>
  Array.from(
    Buffer.from(character, "utf8"),
    (byte) => `%${byte.toString(16).toUpperCase().padStart(2, "0")}`,
  ).join("");

/** Decodes the trailer. Invalid escapes stay unchanged, as the gRPC specification requires. */
export function decodeStatusMessage(text: string): string {
  if (!text.includes("%")) return text;
  const bytes: number[] = [];
  for (let i = 0; i < text.length; i++) {
    const escape = text[i] === "%" ? /^[0-9a-fA-F]{2}$/.exec(text.slice(i + 1, i + 3)) : null;
    if (escape === null) {
      bytes.push(text.charCodeAt(i) & 0xff);
    } else {
      bytes.push(Number.parseInt(escape[0], 16));
      i += 2;
    }
  }
  return Buffer.from(bytes).toString("utf8");
}

/** The code that an HTTP status without a gRPC status stands for, by the specification's table. */
export function codeOfHttpStatus(status: number): number {
  switch (status) {
    case 400:
      return INTERNAL;
    case 401:
      return UNAUTHENTICATED;
    case 403:
      return PERMISSION_DENIED;
    case 404:
      return UNIMPLEMENTED;
    case 429:
    case 502:
    case 503:
    case 504:
      return UNAVAILABLE;
    default:
      return UNKNOWN;
  }
}
