/** The entry point of the thread of `offload.ts`. */
import { workerData } from "node:worker_threads";
import { compileOffloaded } from "../../engine/coprocessor/compile/offloaded.ts";
import type { RowReply, RowRequest, WorkerData } from "./offload.ts";
import { platformPorts } from "./ports.ts";

const { port, signal } = workerData as WorkerData;
let evaluate: ReturnType<typeof compileOffloaded> | undefined;

function replyTo({ plan, values }: RowRequest): RowReply {
  try {
    if (plan !== undefined) evaluate = compileOffloaded(plan, platformPorts);
    return evaluate!(values);
  } catch (error) {
    return String(error);
  }
}

port.on("message", (request: RowRequest) => {
  port.postMessage(replyTo(request));
  Atomics.store(signal, 0, 1);
  Atomics.notify(signal, 0);
});
