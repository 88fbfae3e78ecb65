/** Decompresses request messages. Replies are never compressed, which gRPC allows. */
import { gunzipSync, inflateSync } from "node:zlib";
import * as status from "./status.ts";
import type { Status } from "./status.ts";

export const ENCODINGS: readonly string[] = ["identity", "deflate", "gzip"];
/** Decompression blocks the thread, so it has a limit of its own. */
const MAX_BYTES = 64 << 20;

export function decompress(
  bytes: Uint8Array,
  encoding: string | undefined,
  maxMessageBytes: number,
): Uint8Array | Status {
  if (encoding === undefined || encoding === "identity") {
    return { code: status.INTERNAL, message: "compressed message without a grpc-encoding" };
  }
  const maxOutputLength = Math.min(MAX_BYTES, maxMessageBytes);
  try {
    return (encoding === "gzip" ? gunzipSync : inflateSync)(bytes, { maxOutputLength });
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code !== "ERR_BUFFER_TOO_LARGE") {
      return { code: status.INTERNAL, message: `invalid ${encoding} message: ${message}` };
    }
    const cause = `the decompressed message exceeds the limit of ${maxOutputLength} bytes`;
    return { code: status.RESOURCE_EXHAUSTED, message: cause };
  }
}
