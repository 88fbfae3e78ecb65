/** The checkers' own rule of expiry, so that a bug in the engine's does not hide itself. */
import { physicalOf, Timestamp } from "../../engine/base/timestamp.ts";

export function unlessExpired<Value extends { readonly expiresAtMs?: number | undefined }>(
  value: Value | undefined,
  timestamp: bigint,
): Value | undefined {
  const expiresAtMs = value?.expiresAtMs ?? 0;
  return expiresAtMs === 0 || physicalOf(Timestamp(timestamp)) < expiresAtMs ? value : undefined;
}
