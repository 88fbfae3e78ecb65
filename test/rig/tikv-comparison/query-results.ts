/** The result of a coprocessor request in its written form. */
import { datumEnd, Flag } from "../../../engine/coprocessor/codec/datum.ts";
import {
  readOrderedInt,
  readUvarint,
  readVarint,
} from "../../../engine/coprocessor/codec/numbers.ts";
import { RequestType } from "../../../engine/coprocessor/handler.ts";
import type { MessageCodec } from "../../../engine/protocol/codec.ts";
import type { Response } from "../../../engine/protocol/gen/coprocessor.ts";
import { ChecksumResponse, EncodeType, SelectResponse } from "../../../engine/protocol/gen/tipb.ts";
import { writtenFrom } from "./messages.ts";
import type { JsonObject, StoreCall, StoreOptions } from "./steps.ts";
import type { Symbols } from "./symbols.ts";

/** Rows are given as one text, because a store may cut them into chunks as it likes. */
export function writtenResult(
  { request, unorderedWidth }: StoreCall<"Coprocessor"> & StoreOptions,
  { data, regionError, locked, otherError }: Response,
  symbols: Symbols,
): JsonObject | undefined {
  if (data.length === 0 && (regionError ?? locked ?? otherError)) return undefined;
  if (request.tp === RequestType.Checksum)
    return writtenFrom(ChecksumResponse, decoded(ChecksumResponse, data), symbols);
  const result = decoded(SelectResponse, data);
  const bytes = Buffer.concat(result.chunks.map(({ rowsData }) => rowsData));
  const rows =
    result.encodeType === EncodeType.TypeDefault
      ? rowsOf(bytes, unorderedWidth)
      : bytes.toString("hex");
  return { ...writtenFrom(SelectResponse, { ...result, chunks: [] }, symbols), rows };
}

function decoded<T>(codec: MessageCodec<T>, bytes: Uint8Array): T {
  const result = codec.decode(bytes);
  if (!result.ok) throw new Error(result.reason);
  return result.value;
}

function rowsOf(bytes: Buffer, unorderedWidth: number | undefined): string {
  const cells: string[] = [];
  for (let start = 0; start < bytes.length;) {
    const end = datumEnd(bytes, start, bytes.length);
    cells.push(cellOf(bytes.subarray(start, end)));
    start = end;
  }
  if (unorderedWidth === undefined) return cells.join();
  const rows: string[] = [];
  while (cells.length > 0) rows.push(cells.splice(0, unorderedWidth).join());
  return rows.sort().join(" ");
}

/** An integer has four encodings, which TiDB reads alike. */
function cellOf(datum: Buffer): string {
  switch (datum[0]) {
    case Flag.Int:
      return String(readOrderedInt(datum, 1));
    case Flag.Uint:
      return String(datum.readBigUInt64BE(1));
    case Flag.Varint:
      return String(readVarint(datum, 1));
    case Flag.Uvarint:
      return String(readUvarint(datum, 1));
    default:
      return `0x${datum.toString("hex")}`;
  }
}
