/** Which rounds the built-in collector runs (docs/design/transactions.md). */
import { physicalOf, Timestamp, ZERO_TIMESTAMP } from "../base/timestamp.ts";
import type { GcScope } from "../protocol/collector.ts";
import { isLeader } from "../raft/query.ts";
import type { Catalog } from "./catalog/catalog.ts";
import { keyspaceScopes, safePointsOf, type Scope } from "./catalog/keyspace-gc.ts";
import { isApiV2 } from "./catalog/stores.ts";
import { isUsedByTidb } from "./etcd/gc-keys.ts";
import { clientGcUntil } from "./safe-point.ts";
import type { PlacementState } from "./state.ts";

/** Whether this member's collector may have work. Beside TiDB it only checks TiDB's safe points. */
export const runsCollector = ({ raft, catalog }: PlacementState): boolean =>
  isLeader(raft) &&
  catalog.bootstrapped &&
  (isApiV2(catalog.stores) ||
    !isUsedByTidb(catalog) ||
    catalog.safePoints.uncheckedFrom !== undefined);

/**
 * The rounds to try now: one for each safe point of a client that is still unchecked, and those of
 * `plan`, which is undefined with `gc.enable = false`. `wallMs` is the member's clock.
 */
export function collectorScopes(
  { catalog }: PlacementState,
  plan: { readonly lifeTimeMs: number; readonly intervalMs: number } | undefined,
  wallMs: number,
): readonly GcScope[] {
  const keyspaces = keyspaceScopes(catalog);
  const rounds: GcScope[] = [];
  for (const keyspace of [undefined, ...keyspaces]) {
    const keys = keyspace === undefined ? { excluded: new Set(keyspaces) } : { keyspace };
    const { gc, uncheckedFrom } = safePointsOf(catalog, keyspace);
    if (uncheckedFrom !== undefined) rounds.push({ ...keys, requested: Timestamp(gc) });
    if (plan === undefined || isUsedByTidb(catalog, keyspace)) continue;
    const dueMs = catalog.windowEnd - plan.lifeTimeMs - plan.intervalMs;
    if (keyspace !== undefined && physicalOf(Timestamp(gc)) > dueMs) continue;
    const limit = limitOf(catalog, keyspace, wallMs);
    rounds.push(limit === undefined ? keys : { ...keys, limit });
  }
  return rounds;
}

/**
 * A client that runs its own GC decides how long the versions of its scope are kept. One that names
 * no keyspace may be using any, so the others then follow the unified safe point.
 */
function limitOf(catalog: Catalog, scope: Scope, wallMs: number): Timestamp | undefined {
  const hasClient = (of: Scope): boolean =>
    clientGcUntil(safePointsOf(catalog, of)) > wallMs / 1000;
  if (hasClient(scope)) return ZERO_TIMESTAMP;
  return hasClient(undefined) ? Timestamp(catalog.safePoints.transaction) : undefined;
}
