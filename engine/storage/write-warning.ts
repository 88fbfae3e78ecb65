/** The rate-limited warning for a failed disk write that will be retried. */
import type { LogEffect } from "../base/log.ts";
import type { Now } from "../base/time.ts";
import { describeFailure, isDenial } from "./disk.ts";
import type { TreeEffect } from "./lsm/types.ts";

/** The minimum interval between warnings. On a full disk, writes fail many times a second. */
const WARN_EVERY_MS = 10_000;

/** Logs the warning unless the last one, at `warnedAt`, is recent. Returns the new `warnedAt`. */
export function warnOfFailedWrite(
  { now, effects }: { readonly now: Now; readonly effects: { push(effect: LogEffect): unknown } },
  warnedAt: number,
  { reason, file }: Extract<TreeEffect, { readonly type: "stalled" }>,
): number {
  if (now.monotonicMs - warnedAt < WARN_EVERY_MS) return warnedAt;
  const message = isDenial(reason)
    ? "a write is not allowed; retrying until it succeeds"
    : "disk write failed; retrying until it succeeds";
  effects.push({
    type: "log",
    level: "warn",
    message,
    fields: { reason: describeFailure(reason), file },
  });
  return now.monotonicMs;
}
