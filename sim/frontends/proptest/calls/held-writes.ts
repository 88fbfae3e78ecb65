/**
 * The writes that are held until another call competes with them: it is about to write or lock one
 * of their keys, or is held at the same source. A longer hold would only end in a conflict.
 */
import type { Key } from "../../../../engine/base/bytes.ts";
import { isWrite } from "./catalog.ts";
import type { Target } from "./choices.ts";
import type { Request } from "./requests.ts";

export class HeldWrites {
  readonly #bySource = new Map<
    Request["source"],
    { readonly keys: Set<Key>; readonly end: () => void }
  >();

  /** `end` must call `remove`. */
  add(request: Request, end: () => void): void {
    this.#bySource.get(request.source)?.end();
    this.#bySource.set(request.source, { keys: new Set(request.keys), end });
  }

  remove(request: Request): void {
    this.#bySource.delete(request.source);
  }

  /** Releases the writes that share a key with the request. */
  meet(request: Request): Target["held"] {
    if (!isWrite(request) && request.kind !== "lock") return "none";
    const rivals = [...this.#bySource.values()].filter(({ keys }) =>
      request.keys.some((key) => keys.has(key)),
    );
    for (const { end } of rivals) end();
    if (rivals.length > 0) return "rival";
    return this.#bySource.has(request.source) ? "disjoint" : "none";
  }
}
