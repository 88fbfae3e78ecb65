/**
 * Keeps a new owner's GC from the snapshots of readers, whose barriers are stored only once they
 * have joined. Those snapshots follow the last owner's window of timestamps. Nothing was written
 * since, so a brief owner still collects all that was overwritten.
 */
import { composeTimestamp, MAX_TIMESTAMP, minTimestamp } from "../engine/base/timestamp.ts";
import type { PlacementState } from "../engine/placement/state.ts";
import type { GcScope } from "../engine/protocol/collector.ts";

const READERS_JOIN_MS = 10_000;

type Scopes = readonly GcScope[];

/** To be called when the member has begun to lead. */
export function limitForReaders({ leadership }: PlacementState): (scopes: Scopes) => Scopes {
  const untilMs = performance.now() + READERS_JOIN_MS;
  const end = composeTimestamp(leadership?.origin.windowEnd ?? 0, 0);
  const limited = (scope: GcScope): GcScope => ({
    ...scope,
    limit: minTimestamp(scope.limit ?? MAX_TIMESTAMP, end),
  });
  return (scopes) => (performance.now() < untilMs ? scopes.map(limited) : scopes);
}
