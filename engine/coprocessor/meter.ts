/** Counts the work and the memory of one request. */
import { EvalBudget } from "./evaluation/budget.ts";
import { RequestFailure } from "./failure.ts";
import type { Value } from "./types/value.ts";

export class OutOfMemory extends RequestFailure {}

export class Meter {
  /** An estimate for this slice, in the units of `ReadBudget`, as if all values were short. */
  work = 0;
  /** Counts evaluation as it happens. The greater of the two ends a slice. */
  readonly budget: EvalBudget = new EvalBudget();
  /** The size of the decoded and compiled plan. It counts only towards the memory of all reads. */
  planBytes = 0;
  /** An estimate of the reply so far and the state of the executors. */
  bytes = 0;
  readonly maxBytes: number;

  constructor(maxBytes: number) {
    this.maxBytes = maxBytes;
  }

  /** A negative amount releases memory. */
  hold(bytes: number): void {
    this.bytes += bytes;
    if (this.bytes > this.maxBytes)
      throw new OutOfMemory(
        `the coprocessor request needs more than ${this.maxBytes} bytes of memory`,
      );
  }

  /** Accounts for a value that outlives its batch, and detaches it from the block that it is in. */
  retain(value: Value): Value {
    this.hold(sizeOf(value));
    return value instanceof Uint8Array ? value.slice() : value;
  }

  release(value: Value): void {
    this.bytes -= sizeOf(value);
  }
}

export function sizeOf(value: Value): number {
  if (typeof value === "number" || value === null) return 16;
  if (typeof value === "string") return 24 + value.length;
  return value instanceof Uint8Array ? 200 + value.length : 64;
}
