/** How a call to a region is sent and repeated. */
import type { ReadFrom } from "./reading.ts";
import type { FencedWrite } from "./write-fence.ts";

export interface SendOptions {
  /** The timeout of one call. */
  readonly timeoutMs: number;
  /** If false, a call with an unknown outcome is not retried, and ends as `undetermined`. */
  readonly repeatable: boolean;
  /** Set for reads that a follower may serve. */
  readonly readFrom?: ReadFrom | undefined;
  /** Set for raw writes, whose lost attempts must not take effect later. */
  readonly isFenced?: boolean;
  /** Set for those of them whose retries must have no second effect. */
  readonly write?: FencedWrite;
  /** Set for the probe of a leader search, which must not wait for that search. */
  readonly isProbe?: boolean;
}

/** Longest wait for the first attempt of a call, as the Go client's. */
export const CALL_WITHIN_MS = 20_000;

/** A call that does no harm when it arrives twice. */
export const REPEATABLE: SendOptions = { timeoutMs: CALL_WITHIN_MS, repeatable: true };
