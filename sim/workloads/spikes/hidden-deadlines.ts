/** Makes a client send its reads as client-go does, which tells a store nothing of a deadline. */
import type { Ports } from "../../../engine/client/ports.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { uncancellingClients } from "../../cluster/service/batching.ts";
import { withTikv } from "../calls.ts";
import type { ClientContext } from "../definition.ts";

const READ_TIMEOUT_MS = 30_000;

/** It changes nothing until the client is one of the `uncancellingClients`. */
export function withHiddenDeadlines({ world, node }: ClientContext, ports: Ports): Ports {
  /** Each read of a spike has its own timestamp. */
  const sent = new Set<bigint>();
  return withTikv(ports, (address, call, options) => {
    if (
      !uncancellingClients(world).has(node) ||
      (call.method !== "KvGet" && call.method !== "KvScan")
    )
      return ports.transport.tikv(address, call, options);
    const { method, request } = call;
    const context = {
      ...request.context,
      maxExecutionDurationMs: READ_TIMEOUT_MS,
      signalAgeMs: 0,
      isRetryRequest: sent.has(request.version),
    };
    sent.add(request.version);
    return ports.transport.tikv(
      address,
      { method, request: { ...request, context } } as TikvCall,
      options,
    );
  });
}
