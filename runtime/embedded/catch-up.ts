/**
 * Frees disk space before `open` returns, because the application may exit at any time afterwards.
 * The store does the work; this gives it ticks without the usual pauses.
 */
import { tableBytesOf } from "../../engine/store/space/catch-up.ts";
import type { StoreHost } from "../node/store-host.ts";

/** Half of the space that a database may use besides its live data. */
const TABLE_BYTES = 64 << 20;
const BUDGET_MS = 1000;
/** A compaction that no run completes would block all later ones. */
const FIRST_COMPACTION_MS = 3000;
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
  if (tableBytesOf(driver.state.storage.tree.version) <= TABLE_BYTES) return;
  const { compaction } = jobs.counts;
  const startMs = performance.now();
  for (let quietTicks = 0; quietTicks < QUIET_TICKS && !hasFailed();) {
    const isFirst = compaction.running > 0 && compaction.done + compaction.failed === 0;
    if (performance.now() - startMs >= (isFirst ? FIRST_COMPACTION_MS : BUDGET_MS)) return;
    driver.push({ type: "tick" });
    await new Promise((resolve) => setTimeout(resolve, 1));
    const { gc, storage } = driver.state;
    const isCollecting = gc.safePoint !== safePoint() || gc.probes !== undefined;
    const { layers, toPurge } = storage.tree;
    const isBusy = isCollecting || layers.length + toPurge.length + compaction.running > 0;
    quietTicks = isBusy ? 0 : quietTicks + 1;
  }
}
