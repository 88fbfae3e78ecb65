/**
 * Frees disk space before `open` returns, because the application may exit at any time afterwards.
 * The store does the work; this gives it ticks without the usual pauses.
 */
import { tableBytesOf } from "../engine/store/space/catch-up.ts";
import type { StoreHost } from "../server/node/store-host.ts";

/** The space that a database may use besides its live data. */
const SLACK_BYTES = 128 << 20;
const BUDGET_MS = 1000;
const URGENT_MS = 3000;
/** Enough to sample several tables. */
const QUIET_TICKS = 8;

export interface CatchUp {
  readonly store: StoreHost;
  /** PD's GC safe point; undefined until the collector has moved it, if that is due. */
  readonly safePoint: () => bigint | undefined;
  readonly hasFailed: () => boolean;
}

export async function catchUp({ store, safePoint, hasFailed }: CatchUp): Promise<void> {
  const { driver, jobs } = store;
  const tableBytes = (): number => tableBytesOf(driver.state.storage.tree.version);
  if (tableBytes() <= SLACK_BYTES / 2) return;
  const { compaction } = jobs.counts;
  const startMs = performance.now();
  for (let quietTicks = 0; quietTicks < QUIET_TICKS && !hasFailed();) {
    driver.push({ type: "tick" });
    await new Promise((resolve) => setTimeout(resolve, 1));
    const { gc, storage } = driver.state;
    const { layers, toPurge } = storage.tree;
    const isCollecting = gc.safePoint !== safePoint() || gc.probes !== undefined;
    const isFreeing = isCollecting || layers.length + toPurge.length > 0;
    quietTicks = isFreeing || compaction.running > 0 ? 0 : quietTicks + 1;
    // A compaction that no run completes would block all later ones.
    const isFirst = compaction.running > 0 && compaction.done + compaction.failed === 0;
    const isUrgent = isFirst || ((isFreeing || quietTicks > 0) && tableBytes() > SLACK_BYTES);
    if (performance.now() - startMs >= (isUrgent ? URGENT_MS : BUDGET_MS)) return;
  }
}
