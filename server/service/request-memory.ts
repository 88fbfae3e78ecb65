/** Connects the budget of a store's gRPC server with the store's admission. */
import { overloadReason } from "../../engine/protocol/overload.ts";
import type { TikvCall } from "../../engine/protocol/services.ts";
import { STORE_METHODS } from "../../engine/protocol/store-methods.ts";
import { regionErrorReply, serverIsBusy, staleCommand } from "../../engine/region/errors.ts";
import { type Admission, FULL_BACKOFF_MS } from "../../engine/service/admission/admission.ts";
import { ENTRY_BYTES } from "../../engine/service/admission/flow.ts";
import { requestBytesOf } from "../../engine/store/flow/throttle.ts";
import { RequestMemory } from "../../runtime/grpc/request-memory.ts";
import type { GrpcServerOptions } from "../../runtime/grpc/server.ts";
import { methodName } from "./handler.ts";

export function budgetOf(
  admission: Admission,
  memoryBytes: number,
  storeId: () => number,
): Pick<GrpcServerOptions, "requestMemory" | "busyReply"> {
  const requestMemory = new RequestMemory(requestBytesOf(memoryBytes), {
    overheadBytes: () => ENTRY_BYTES * admission.waiting.count,
    refuseWrites: (bytes) => admission.refuseWrites(bytes),
  });
  admission.lacksMemory = (hold) => requestMemory.lacksRoomFor(hold);
  return {
    requestMemory,
    busyReply({ method, traits }) {
      const name = methodName(method.path);
      // Some clients take a scan's region error for an empty region, so reads get a status.
      if (STORE_METHODS.get(name)?.load?.type !== "write") return undefined;
      const busy = serverIsBusy(overloadReason(storeId()), FULL_BACKOFF_MS);
      // The Rust client repeats a call after `StaleCommand`, but not after `ServerIsBusy`.
      const error = { ...busy, staleCommand: traits && staleCommand().staleCommand };
      return regionErrorReply(name as TikvCall["method"], error).response;
    },
  };
}
