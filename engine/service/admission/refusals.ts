/** The answers with which admission refuses a request. */
import type { Error as RegionError } from "../../protocol/gen/errorpb.ts";
import type { TikvCall } from "../../protocol/services.ts";
import { regionErrorReply, serverIsBusy } from "../../region/errors.ts";
import type { Entry } from "./entry.ts";

export function answerWith({ method, waiter }: Entry, error: RegionError): void {
  waiter.answered(regionErrorReply(method as TikvCall["method"], error).response);
}

/** client-go then reads from another replica. */
export function overThreshold(waitMs: number): RegionError {
  const error = serverIsBusy("estimated wait time exceeds threshold", 0);
  const estimatedWaitMs = Math.min(Math.ceil(waitMs), 2 ** 31);
  return { ...error, serverIsBusy: { ...error.serverIsBusy!, estimatedWaitMs } };
}
