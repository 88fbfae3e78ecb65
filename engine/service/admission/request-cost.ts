/** What admission reads from a request and its reply. `store-methods.ts` has the costs. */
import type { Kind } from "../../protocol/cost.ts";
import type { Response as CoprocessorResponse } from "../../protocol/gen/coprocessor.ts";
import { hasPairs, pairCount } from "../../protocol/sizes.ts";
import { readWork, writeWork } from "../../protocol/work.ts";

/** A request of this much work gains little from sharing its step with others. */
export const LARGE_WORK: number = writeWork(1, 64, 0);

export const hasBegun = (kind: Kind): boolean => kind === "finish" || kind === "next_lock";
export const isRead = (kind: Kind): boolean => kind === "read" || kind === "scan";

/** The work that a read has taken, judged by its reply of `bytes`. */
export function workOfReply(response: unknown, bytes: number): number {
  const reply = response as Partial<CoprocessorResponse>;
  const keys = hasPairs(reply)
    ? pairCount(reply)
    : reply.execDetailsV2?.scanDetailV2?.processedVersions;
  return readWork(1, keys ?? 1, bytes);
}

/** The start timestamp of the request's transaction or snapshot. Raw requests have none. */
export function startTsOf(request: unknown): bigint | undefined {
  const { startVersion, version, startTs } = request as Partial<Record<string, bigint>>;
  return startVersion ?? version ?? startTs;
}
