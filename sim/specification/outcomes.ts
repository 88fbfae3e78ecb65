/**
 * Asks an `undetermined` error for the outcome of its commit. The judge checks it like any other.
 */
import type { ClientError, CommitOutcome, FailureReason } from "../../client/core/errors.ts";
import type { Drawn, OptionsOf } from "./arguments.ts";
import { type Caller, describe, ignore, isClientError } from "./caller.ts";

/** How long a caller waits before it asks: also until GC has passed, or for ever. */
const WAITS_MS = [0, 0, 0, 20, 3000, undefined];
const PATIENT = { timeoutMs: 3000 };
/** No read is that late, so `expired` is never allowed. */
const NO_READ = 1n << 64n;

/**
 * Undefined for any other error, and if the outcome stays unknown. The first call has the options
 * of the commit. The transaction began at `since` or later.
 */
export async function outcomeOf(
  caller: Caller,
  error: unknown,
  { timeoutMs, signal }: Drawn<OptionsOf<ClientError["outcome"]>>,
  since: bigint,
): Promise<CommitOutcome | undefined> {
  if (!isClientError(error) || error.reason !== "undetermined") return undefined;
  const { host, history } = caller;
  const waitMs = WAITS_MS[history.entries.length % WAITS_MS.length];
  if (waitMs === undefined) return undefined;
  if (waitMs > 0 && host.safePoint() > 0n) await host.sleep(waitMs, undefined);
  for (const drawn of [{ timeoutMs, signal }, PATIENT]) {
    const errors: (FailureReason | false)[] = [];
    const outcome = await caller
      .call(describe("outcome", drawn), drawn, { errors, readTs: NO_READ }, (given) =>
        error.outcome(given).finally(() => errors.push(host.safePoint() > since && "refused")),
      )
      .catch(ignore);
    if (outcome !== undefined) return outcome;
  }
  return undefined;
}
