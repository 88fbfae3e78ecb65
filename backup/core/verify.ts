/** Compares the contents of a backup with a cluster, key by key. */
import type { KeyRange } from "../../engine/base/range.ts";
import { physicalOf } from "../../engine/base/timestamp.ts";
import { type Compared, differences } from "./comparison.ts";
import { type Entries, type Entry, quoted } from "./entries.ts";
import { runPhase } from "./phase.ts";
import { BackupError, type Totals } from "./ports.ts";

/** Raw values expire by a store's clock, which may be ahead of the oracle. */
const CLOCK_SKEW_SECONDS = 10;

/** `advice` ends the message of a difference. */
export async function verifyRanges(
  compared: Compared,
  ranges: readonly KeyRange[],
  advice: string = "",
): Promise<void> {
  await runPhase(compared.data.run, "verifying", ranges, async (range, progress) => {
    await mismatches(compared, range, progress, (saved, found) => {
      const side = saved === undefined ? "backup" : "cluster";
      const problem = saved && found ? "has a different value" : `is missing from the ${side}`;
      const key = quoted((saved ?? found)!.key);
      throw new BackupError("different", `verification failed: key ${key} ${problem}${advice}`);
    }).next();
  });
}

/** An entry for each key that differs, unless its expiry explains that. */
export function mismatches(
  compared: Compared,
  range: KeyRange,
  totals: Totals,
  onMismatch?: (saved: Entry | undefined, found: Entry | undefined) => void,
): Entries {
  const { data, timestamp } = compared;
  const { clock } = data.cluster.ports;
  const offsetMs = physicalOf(timestamp) - clock.nowMs();
  const expiredUpTo = (): number =>
    data.isRaw ? (offsetMs + clock.nowMs()) / 1000 + CLOCK_SKEW_SECONDS : physicalOf(timestamp);
  const mayBeExpired = (expiresAt: number): boolean =>
    expiresAt !== 0 && expiresAt <= expiredUpTo();
  return differences(compared, range, totals, (saved, found) => {
    if (found === undefined && mayBeExpired(saved!.expiresAt)) return undefined;
    onMismatch?.(saved, found);
    return saved ?? found;
  });
}
