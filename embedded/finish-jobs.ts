/**
 * Lets flushes and compactions end before a close. Otherwise an application that always runs
 * briefly would never complete one.
 */
import { pressure } from "../engine/storage/lsm/pressure.ts";
import type { RunningCompaction } from "../engine/storage/lsm/state.ts";
import type { MemberHost } from "../server/node/member-host.ts";
import type { StoreHost } from "../server/node/store-host.ts";

const JOBS_MS = 2000;
/** A close flushes a larger memtable, which the next open would have to rebuild from the log. */
const REPLAYED_BYTES = 256 << 10;

/** Whether a write of the log is in flight, and not waiting for disk space. */
export const isLogging = ({ driver }: MemberHost | StoreHost): boolean =>
  driver.state.storage.log.writing !== undefined && !pressure(driver.state.storage).blocked;

export async function finishJobs(store: StoreHost, hasFailed: () => boolean): Promise<void> {
  const { driver, jobs } = store;
  const deadline = performance.now() + JOBS_MS;
  const { state } = driver;
  const mustFlush = (): boolean => pressure(driver.state.storage).memtableBytes >= REPLAYED_BYTES;
  if (mustFlush()) {
    // As if the log had reached the length at which the store flushes.
    const disk = { ...state.disk, loggedBytes: state.config.freezeLogBytes };
    driver.replaceState({ ...state, disk });
    driver.push({ type: "tick" });
  }
  // Tables of an older release are rewritten one after another, which can wait for the next open.
  const isWorthWaitingFor = ({ ticket, merge }: RunningCompaction): boolean =>
    ticket < state.storage.nextTicket ||
    merge.fromLevel < merge.toLevel ||
    merge.purge !== undefined;
  const isBusy = (): boolean =>
    mustFlush() ||
    pressure(driver.state.storage).frozenBytes > 0 ||
    (jobs.counts.compaction.running > 0 &&
      driver.state.storage.tree.compactions.some(isWorthWaitingFor)) ||
    isLogging(store);
  while (!hasFailed() && isBusy() && performance.now() < deadline)
    await new Promise((resolve) => setTimeout(resolve, 2));
}
