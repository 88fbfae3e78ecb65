/**
 * The catalog as a leader found it. The leader cannot know whether that came from an older copy of
 * its directory, so it skips the ids that could have been issued since the catalog's last window.
 */
import type { Catalog } from "./catalog.ts";

export interface Origin {
  /** Where the leader's oracle began. */
  readonly sinceMs: number;
  readonly windowEnd: number;
  /** The ids [nextId, nextId + skippedIds) are not issued. */
  readonly nextId: number;
  readonly skippedIds: number;
  /** When the stores' directory marks are recorded next, on the monotonic clock. */
  readonly recordAtMs: number;
}

/** A cluster is taken to use no more ids than this on average: 2,500 splits a second. */
const IDS_PER_MS = 10;

/** The last window was saved `windowMs` before its end. */
export function originOf(catalog: Catalog, sinceMs: number, windowMs: number): Origin {
  const { windowEnd, nextId } = catalog;
  const skippedIds = catalog.bootstrapped ? (sinceMs - windowEnd + windowMs) * IDS_PER_MS : 0;
  return { sinceMs, windowEnd, nextId, skippedIds, recordAtMs: 0 };
}
