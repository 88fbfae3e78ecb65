/**
 * The writes that are held until another call competes with them: it is about to write or lock one
 * of their keys, or is held at the same site. A longer hold would only end in a conflict.
 */
import type { Key } from "../../../../engine/base/bytes.ts";
import type { Target } from "./choices.ts";
import { isWrite, type Request, siteOf } from "./requests.ts";

export class HeldWrites {
  readonly #bySite = new Map<string, { readonly keys: Set<Key>; readonly end: () => void }>();

  /** `end` must call `remove`. */
  add(request: Request, end: () => void): void {
    this.#bySite.get(siteOf(request))?.end();
    this.#bySite.set(siteOf(request), { keys: new Set(request.keys), end });
  }

  remove(request: Request): void {
    this.#bySite.delete(siteOf(request));
  }

  /** Releases the writes that share a key with the request. */
  meet(request: Request): Target["held"] {
    if (!isWrite(request) && request.kind !== "lock") return "none";
    const rivals = [...this.#bySite.values()].filter(({ keys }) =>
      request.keys.some((key) => keys.has(key)),
    );
    for (const { end } of rivals) end();
    if (rivals.length > 0) return "rival";
    return this.#bySite.has(siteOf(request)) ? "disjoint" : "none";
  }
}
