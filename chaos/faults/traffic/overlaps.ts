/**
 * Notices whether the program makes calls concurrently. Another call then mostly ends a hold at
 * once, while a program that makes one call at a time waits for the whole hold.
 */
import { assert } from "../../../engine/base/assert.ts";
import type { Variant } from "../catalog.ts";
import type { Target } from "./targets.ts";

/** The program counts as concurrent for so many requests after two have overlapped. */
const MEMORY = 12;
const WHOLE_HOLD_MS = 1500;
const SHORTEST_HOLD_MS = 50;

export class Overlaps {
  /** The requests that have no answer yet. */
  readonly #open = new Set<Target>();
  /** The requests since the last overlap. */
  #since = Infinity;
  /** By variant, the recent duration of holds that began while the program was concurrent. */
  readonly #holdMs = new Map<Variant, number>();

  get isConcurrent(): boolean {
    return this.#since < MEMORY;
  }

  /** For each request of the program. The parts of one transaction do not overlap each other. */
  begin(target: Target): void {
    const { txn } = target;
    this.#since += 1;
    for (const other of this.#open) {
      if (txn !== undefined && other.txn === txn) continue;
      this.#since = 0;
      break;
    }
    this.#open.add(target);
  }

  end(target: Target): void {
    assert(this.#open.delete(target), "a request ends once, after it has begun");
  }

  /** The expected duration of a hold that begins now. */
  holdMs(variant: Variant): number {
    if (!this.isConcurrent || variant === "time") return WHOLE_HOLD_MS;
    return Math.max(SHORTEST_HOLD_MS, this.#holdMs.get(variant) ?? 0);
  }

  /** Returns the function to call when the hold has ended. */
  measureHold(variant: Variant): (ms: number) => void {
    if (!this.isConcurrent) return () => undefined;
    return (ms) => void this.#holdMs.set(variant, ((this.#holdMs.get(variant) ?? 0) + ms) / 2);
  }
}
