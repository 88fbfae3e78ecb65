/** gRPC statuses as failures of the client's transport port. */
import { failureReason } from "../calls/call-errors.ts";
import { isStarting } from "../calls/error-texts.ts";
import type { CallFailure, Signal } from "../ports.ts";
import * as status from "../../../engine/protocol/status.ts";
import type { Status } from "../../../engine/protocol/status.ts";

export const CANCELLED: { readonly ok: false } & CallFailure = {
  ok: false,
  reason: "cancelled",
  code: status.CANCELLED,
  message: "cancelled",
};

export const CANCELLED_UNSENT: typeof CANCELLED = { ...CANCELLED, isUnsent: true };

export function failed(
  { code, message, isUnsent }: Status,
  signal: Signal | undefined,
): { readonly ok: false } & CallFailure {
  if (signal?.aborted === true) return isUnsent ? CANCELLED_UNSENT : CANCELLED;
  // A starting store executes nothing, but answers with the status of a broken connection.
  const reason = isStarting(message) ? "refused" : failureReason(code);
  return { ok: false, reason, code, message, ...(isUnsent && { isUnsent }) };
}
