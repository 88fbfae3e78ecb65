/** Runs one `RawCoprocessor` call. Workers and the simulator share this code. */
import { EMPTY_BYTES, keyToBytes } from "../../../engine/base/bytes.ts";
import { bytesOf } from "../../../client/core/bytes.ts";
import {
  type RawCoprocessorRequest,
  RawCoprocessorResponse,
  APIVersion,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import { undetermined } from "../../../engine/region/errors.ts";
import { RegionStorage, type StoragePort } from "./storage.ts";
import type { LoadedPlugin } from "../../../client/core/raw/plugin-types.ts";
import { KeyspaceCodec } from "../../../client/core/keyspaces/keyspace-codec.ts";
import { mapRequestKeys } from "../../../engine/protocol/message-keys.ts";
import { MAX_ERROR_LENGTH, MAX_RESULT_BYTES } from "./limits.ts";

/** Never rejects. The caller enforces the time limit. */
export async function runPlugin(
  plugin: LoadedPlugin,
  given: RawCoprocessorRequest,
  store: StoragePort,
): Promise<RawCoprocessorResponse> {
  const [request, port] = inKeyspace(given, store);
  const { coprVersionReq } = request;
  if (!plugin.satisfies(coprVersionReq)) {
    return pluginFailure(request, `version ${plugin.version} does not satisfy "${coprVersionReq}"`);
  }
  const storage = new RegionStorage(request, port);
  const ranges = request.ranges.map(({ startKey, endKey }) => ({
    start: keyToBytes(startKey),
    end: keyToBytes(endKey),
  }));
  let response: RawCoprocessorResponse;
  try {
    const result = await plugin.run({ ranges, data: bytesOf(request.data), storage });
    response = RawCoprocessorResponse.make({ data: bytesOfResult(result) });
  } catch (error) {
    response = pluginFailure(request, error instanceof Error ? error.message : textOf(error));
  }
  await storage.close();
  // This also holds if the plugin caught the error: its result would be incomplete.
  const { regionError, hasWritten } = storage;
  if (regionError === undefined) return response;
  const partial = undetermined(`the plugin was interrupted after a write: ${regionError.message}`);
  return RawCoprocessorResponse.make({ regionError: hasWritten ? partial : regionError });
}

/** A plugin sees the keys of its caller's keyspace, without their prefix. */
function inKeyspace(
  request: RawCoprocessorRequest,
  port: StoragePort,
): readonly [RawCoprocessorRequest, StoragePort] {
  const { context } = request;
  if (context?.apiVersion !== APIVersion.V2) return [request, port];
  const codec = new KeyspaceCodec(
    "raw",
    context.keyspace?.case === "keyspaceId" ? context.keyspace.value : 0,
  );
  return [
    mapRequestKeys({ method: "RawCoprocessor", request }, codec.decode).request,
    async (call) => codec.decodeResponse(await port(codec.encodeCall(call))),
  ];
}

export const pluginFailure = (
  { coprName }: RawCoprocessorRequest,
  cause: string,
): RawCoprocessorResponse =>
  RawCoprocessorResponse.make({
    error: `coprocessor plugin ${coprName}: ${cause}`.slice(0, MAX_ERROR_LENGTH),
  });

export const timeLimitExceeded = (limitMs: number): string =>
  `exceeded the time limit of ${limitMs} ms`;

function bytesOfResult(result: unknown): Uint8Array {
  if (result === undefined) return EMPTY_BYTES;
  if (typeof result !== "string" && !ArrayBuffer.isView(result)) {
    throw new Error(
      `run() must return a string or a Uint8Array, not a value of type ${typeof result}`,
    );
  }
  const bytes = bytesOf(result as string | Uint8Array);
  if (bytes.length <= MAX_RESULT_BYTES) return bytes;
  throw new Error(`the result has ${bytes.length} bytes, the limit is ${MAX_RESULT_BYTES}`);
}

const textOf = (thrown: unknown): string =>
  typeof thrown === "string" ? thrown : "threw a value that is not an Error";
