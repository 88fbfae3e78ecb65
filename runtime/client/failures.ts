/** gRPC statuses as failures of the client's transport port. */
import type { CallFailure, Signal } from "../../engine/client/ports.ts";
import * as status from "../grpc/status.ts";
import type { Status } from "../grpc/status.ts";

export const CANCELLED: { readonly ok: false } & CallFailure = {
  ok: false,
  reason: "cancelled",
  code: status.CANCELLED,
  message: "cancelled",
};

/**
 * A server that is not there has not done anything; but a connection that breaks looks the same, so
 * only a status that a server itself has sent counts as a refusal.
 */
export function failed(
  { code, message }: Status,
  signal: Signal | undefined,
): { readonly ok: false } & CallFailure {
  if (signal?.aborted === true) return CANCELLED;
  const lost =
    code === status.UNAVAILABLE || code === status.DEADLINE_EXCEEDED || code === status.CANCELLED;
  return { ok: false, reason: lost ? "lost" : "refused", code, message };
}
