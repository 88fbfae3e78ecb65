/** Runs the engine's `BatchCommands` handler on the event loop. */
import { batchHandler, type BatchPorts } from "../../engine/service/batch-commands.ts";
import type { Handler, ServerCall } from "../../runtime/grpc/server-call.ts";
import { inMicrotask } from "../../runtime/microtask.ts";
import { TIMERS } from "../../runtime/timers.ts";
import { queueOf } from "./admission.ts";
import type { Requests } from "./requests.ts";

type Ports = BatchPorts<ServerCall>;

export const createBatchHandler = (
  requests: Requests,
  observe: Ports["observe"],
  feedback?: Ports["feedback"],
): Handler =>
  batchHandler({
    timers: TIMERS,
    afterStep: inMicrotask,
    queueOf: (call) => queueOf(call, requests),
    cancelAll: (call) => requests.cancelAll(call),
    cancel: (ticket) => requests.cancel(ticket),
    observe,
    feedback,
  });
