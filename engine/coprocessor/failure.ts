/**
 * Ends a coprocessor request from inside its loops: a lock, a damaged record, a malformed plan or
 * row. `job.ts` turns it into the response.
 */
import type { Refusal } from "../mvcc/refusal.ts";

export class RequestFailure extends Error {
  readonly refusal: Refusal | undefined;

  constructor(cause: Refusal | string) {
    super(typeof cause === "string" ? cause : cause.type);
    this.refusal = typeof cause === "string" ? undefined : cause;
  }
}

export function reject(cause: Refusal | string): never {
  throw new RequestFailure(cause);
}
