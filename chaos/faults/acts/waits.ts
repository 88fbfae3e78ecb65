/** The faults that wait for their time to end, or for another request. */
import { inRange, type Key } from "../../../engine/base/bytes.ts";
import { isRead } from "../../../sim/frontends/proptest/calls/catalog.ts";
import type { Variant } from "../catalog.ts";
import type { Fault } from "../choices.ts";
import { isWrite, type Target } from "../traffic/targets.ts";

type End = (other?: Target) => Promise<unknown>;

export class Waits {
  readonly #all = new Map<End, { readonly variant: Variant; readonly target: Target }>();
  #isClosed = false;

  begin<T>(fault: Fault, target: Target, next: (other?: Target) => T | Promise<T>): Promise<T> {
    return new Promise((resolve) => {
      const end: End = (other) => {
        clearTimeout(timer);
        this.#all.delete(end);
        const result = Promise.resolve(other).then(next);
        resolve(result);
        return result.catch(() => undefined);
      };
      const timer = setTimeout(() => void end(), this.#isClosed ? 0 : fault.seconds * 1000);
      this.#all.set(end, { variant: fault.variant, target });
    });
  }

  /** For a request that the store has carried out. */
  async notify(other: Target): Promise<void> {
    for (const [end, { variant, target }] of this.#all) {
      if (other.identity === target.identity || (other.txn && other.txn === target.txn)) continue;
      if (!isWrite(other) && !(variant === "access" && isRead(other.request))) continue;
      const needsKey = variant === "key" || variant === "access";
      if (needsKey ? covers(target, other) || covers(other, target) : variant === "write")
        await end(other);
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const end of this.#all.keys()) void end();
  }
}

const keysOf = ({ txn, request }: Target): Key[] => [...request.keys, ...(txn?.writes ?? [])];

function covers(one: Target, other: Target): boolean {
  const range = one.request.range ?? one.txn?.deletedRange;
  const own = new Set(keysOf(one));
  return keysOf(other).some(
    (key) => own.has(key) || (range && inRange(key, range.start, range.end)),
  );
}
