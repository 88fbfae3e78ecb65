/** Classifies the failures of a call: unknown outcome, refusal, or final so that no retry helps. */
import type { Error as RegionError } from "../../../engine/protocol/gen/errorpb.ts";
import * as status from "../../../engine/protocol/status.ts";
import { ClientError } from "../errors.ts";
import type { CallFailure } from "../ports.ts";
import {
  isEncodingFailure,
  isPermissionDenied,
  isSizeLimit,
  isUnissuedTimestamp,
} from "./error-texts.ts";

/** A request or its reply exceeds a size limit; sending it again cannot help. */
export class MessageTooLarge extends ClientError {
  constructor(message: string, key?: Uint8Array) {
    super("refused", message, key);
  }
}

const FINAL_STATUS: ReadonlySet<number> = new Set([
  status.PERMISSION_DENIED,
  status.UNIMPLEMENTED,
  status.UNAUTHENTICATED,
]);

/**
 * An unreachable server has done nothing, but a broken connection has the same status. So only a
 * status that a server itself has sent counts as a refusal.
 */
export const failureReason = (code: number): "lost" | "refused" =>
  code === status.UNAVAILABLE || code === status.DEADLINE_EXCEEDED || code === status.CANCELLED
    ? "lost"
    : "refused";

export function finalFailure({ reason, code, message }: CallFailure): ClientError | undefined {
  if (FINAL_STATUS.has(code)) return new ClientError("refused", message);
  if (reason !== "refused") return undefined;
  if (isEncodingFailure(message)) return new ClientError("misuse", message);
  return code === status.RESOURCE_EXHAUSTED && isSizeLimit(message)
    ? new MessageTooLarge(message)
    : undefined;
}

export const isFinal = (error: RegionError): boolean =>
  error.flashbackInProgress !== undefined ||
  error.flashbackNotPrepared !== undefined ||
  isUnissuedTimestamp(error.message);

/**
 * `RaftEntryTooLarge` also carries a refusal for lack of a right, which no smaller request avoids.
 */
export const tooLargeFailure = (message: string): ClientError =>
  isPermissionDenied(message) ? new ClientError("refused", message) : new MessageTooLarge(message);
