/**
 * Decides which calls a transport sends over a store's `BatchCommands` stream, and what becomes of
 * them when the stream fails. A write whose outcome is unknown is never sent again.
 */
import type { BatchCommandsRequest_Request } from "../../../engine/protocol/gen/tikvpb.ts";
import { isRepeatableRead } from "../../../engine/protocol/repeatable.ts";
import { batchCommandOf, type TikvCall } from "../../../engine/protocol/services.ts";
import { payloadBytes } from "../../../engine/protocol/sizes.ts";
import * as status from "../../../engine/protocol/status.ts";

/** Bytes of pairs above which a call goes alone: servers limit what a message may hold. */
const LARGE_BYTES = 64 << 10;

/**
 * The command that carries `call`. Undefined if it must go alone: it is large, the stream has no
 * such command, or it may not be repeated. A batch does not say why it refuses a command, so a
 * refused command is sent again alone.
 */
export function commandOf(call: TikvCall): BatchCommandsRequest_Request | undefined {
  if (call.method === "RawCompareAndSwap" || writtenBytes(call) > LARGE_BYTES) return undefined;
  return batchCommandOf(call);
}

/**
 * For a command whose stream ended with `code`. Any command may have exceeded a limit or broken the
 * stream: a read finds out by going alone, and a write may have been applied. With other codes
 * the command fails as a single call would.
 */
export function afterStreamFailure(
  method: TikvCall["method"],
  code: number,
): "resend_alone" | "undetermined" | "fail" {
  if (code !== status.RESOURCE_EXHAUSTED && code !== status.INTERNAL) return "fail";
  return isRepeatableRead(method) ? "resend_alone" : "undetermined";
}

function writtenBytes(call: TikvCall): number {
  switch (call.method) {
    case "RawPut":
      return call.request.key.length + call.request.value.length;
    case "RawBatchPut":
      return payloadBytes(call.request.pairs) + (call.request.file?.content.length ?? 0);
    case "KvPrewrite":
    case "KvFlush":
      return payloadBytes(call.request.mutations);
    default:
      return 0;
  }
}
