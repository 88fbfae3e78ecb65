/** A compressed data file that is made in parts. A part is a sequence of whole chunks. */
import { concatBytes } from "../../base/bytes.ts";
import { EVERYWHERE, type KeyRange } from "../../base/range.ts";
import { DIGEST_BYTES, type EntryCounts } from "./format.ts";
import { DataFileWriter } from "./writer.ts";

const headerOf = (id: string, range: KeyRange): Uint8Array =>
  new DataFileWriter(true).finishWithoutDigest(id, range).bytes.subarray(0, -DIGEST_BYTES);

/** The entries of a writer that compresses. */
export function partOf(writer: DataFileWriter): {
  readonly bytes: Uint8Array;
  readonly counts: EntryCounts;
} {
  const { bytes, counts } = writer.finishWithoutDigest("", EVERYWHERE);
  return { bytes: bytes.subarray(headerOf("", EVERYWHERE).length, -DIGEST_BYTES), counts };
}

/** The file with room for its digest, which `writeDigest` fills in. */
export const joinedFile = (id: string, range: KeyRange, parts: readonly Uint8Array[]): Uint8Array =>
  concatBytes([headerOf(id, range), ...parts, new Uint8Array(DIGEST_BYTES)]);
