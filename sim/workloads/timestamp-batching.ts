/**
 * Sends a simulated client's timestamp requests through the engine's batcher, as the runtime does.
 */
import type { Ports, Transport } from "../../client/core/ports.ts";
import { type SendTso, TimestampBatcher } from "../../client/core/transport/timestamp-batcher.ts";
import type { TsoResponse } from "../../engine/protocol/gen/pdpb.ts";

export function batchingTimestamps(ports: Ports): Ports {
  const { transport, clock } = ports;
  const batchers = new Map<string, TimestampBatcher>();
  const sendTo =
    (endpoint: string): SendTso =>
    async (request, timeoutMs) => {
      const answer = await transport.pd(
        endpoint,
        { method: "Tso", request },
        { timeoutMs, signal: undefined },
      );
      return answer.ok ? { ok: true, reply: answer.reply.response as TsoResponse } : answer;
    };
  const pd: Transport["pd"] = async (endpoint, call, options) => {
    if (call.method !== "Tso") return transport.pd(endpoint, call, options);
    const batcher = batchers.getOrInsertComputed(
      endpoint,
      () => new TimestampBatcher(sendTo(endpoint), clock),
    );
    const answer = await batcher.ask(call.request, options);
    return answer.ok ? { ok: true, reply: { method: "Tso", response: answer.reply } } : answer;
  };
  return { ...ports, transport: { ...transport, pd } };
}
