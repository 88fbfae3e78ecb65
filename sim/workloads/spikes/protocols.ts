/** Makes the client library tell a store of its deadlines as other clients do. */
import type { Ports } from "../../../client/core/ports.ts";
import type { Context } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { protocolOf } from "../../cluster/service/batching.ts";
import { withTikv } from "../calls.ts";
import type { ClientContext } from "../definition.ts";

/** client-go states these, whatever the deadline of its context is. */
const READ_TIMEOUT_MS = 30_000;
const WRITE_TIMEOUT_MS = 20_000;

/** The returned ports change nothing until the client has an entry in `clientProtocols`. */
export function withProtocol({ world, node }: ClientContext, ports: Ports): Ports {
  const sent = new Set<string>();
  return withTikv(ports, (address, call, options) => {
    const protocol = protocolOf(world, node);
    if (protocol === "rutile") return ports.transport.tikv(address, call, options);
    const { method } = call;
    const request = call.request as { readonly context: Context };
    const context = { ...request.context, maxExecutionDurationMs: 0, signalAgeMs: 0 };
    if (protocol === "client-go") {
      const name = nameOf(call);
      context.maxExecutionDurationMs = /Get|Scan/.test(method) ? READ_TIMEOUT_MS : WRITE_TIMEOUT_MS;
      context.isRetryRequest = sent.has(name);
      sent.add(name);
    }
    const changed = { method, request: { ...request, context } } as TikvCall;
    return ports.transport.tikv(address, changed, options);
  });
}

/** All attempts of a request have the same name. Values differ in their first bytes. */
const nameOf = (call: TikvCall): string =>
  JSON.stringify(call, (field, value: unknown) => {
    if (field === "context" || field === "lockTtl") return undefined;
    if (value instanceof Uint8Array) return value.subarray(0, 4).join();
    return typeof value === "bigint" ? String(value) : value;
  });
