/**
 * Copies messages between the client and the store, so that the application never holds bytes of a
 * memtable or of the block cache. Frequent messages avoid the codec: keys are strings, and the
 * client has already copied the values that it writes.
 */
import { assert } from "../../engine/base/assert.ts";
import { GetResponse, type KvPair } from "../../engine/protocol/gen/kvrpcpb.ts";
import { TIKV_SERVICE, type TikvCall, type TikvReply } from "../../engine/protocol/services.ts";
import { createWriter, writtenView } from "../../engine/protocol/writer.ts";
import type { Codec, Method } from "../grpc/method.ts";

/** A larger buffer for encoding is dropped after its use. */
const KEPT_BYTES = 1 << 20;
let writer = createWriter();

/** The table pairs each method with its messages; here the types are erased. */
const codecsOf = (method: TikvCall["method"]): Method => TIKV_SERVICE.methods[method];

/** Throws if the request cannot be encoded. */
export function copyOfRequest({ method, request }: TikvCall): unknown {
  switch (method) {
    case "KvGet":
    case "KvBatchGet":
    case "KvScan":
    case "KvCommit":
      return request;
    case "KvPrewrite":
      if (Number.isSafeInteger(request.lockTtl)) return request;
      return copyOf(codecsOf(method).request, request);
    default:
      return copyOf(codecsOf(method).request, request);
  }
}

export function copyOfResponse({ method, response }: TikvReply): unknown {
  switch (method) {
    case "KvPrewrite":
    case "KvCommit":
      return response;
    case "KvGet":
      return copyOfGet(response);
    case "KvBatchGet":
    case "KvScan":
      return { ...response, pairs: copyOfPairs(response.pairs) };
    default:
      return copyOf(codecsOf(method).response, response);
  }
}

export function copyOfGet(response: GetResponse): GetResponse {
  const { regionError, error, notFound, commitTs, expiresAtMs } = response;
  const value = new Uint8Array(response.value);
  return GetResponse.make({ regionError, error, value, notFound, commitTs, expiresAtMs });
}

/** The values share one buffer, as those of a decoded message do. */
function copyOfPairs(pairs: readonly KvPair[]): KvPair[] {
  const buffer = new ArrayBuffer(pairs.reduce((sum, { value }) => sum + value.length, 0));
  let offset = 0;
  return pairs.map((pair) => {
    const value = new Uint8Array(buffer, offset, pair.value.length);
    value.set(pair.value);
    offset += value.length;
    return { ...pair, value };
  });
}

export function copyOf<T>(codec: Codec<T>, message: T): T {
  writer.size = 0;
  codec.write(writer, message);
  const decoded = codec.decode(writtenView(writer).slice());
  if (writer.buffer.length > KEPT_BYTES) writer = createWriter();
  assert(decoded.ok, "an encoded message can be decoded");
  return decoded.value;
}
