/**
 * Compares the end of a backup's log with the cluster, where no mark proves that both are from
 * one history (docs/design/backups.md#backups).
 */
import { EMPTY_KEY, keyAfter } from "../../engine/base/bytes.ts";
import type { KeyRange } from "../../engine/base/range.ts";
import type { Chain } from "./chain.ts";
import type { ClusterData } from "./cluster-data.ts";
import type { Segment } from "./log-segment.ts";
import { clusterInfo } from "./pd-calls.ts";
import { chainAt } from "./point-in-time.ts";
import type { Directory, Progress } from "./ports.ts";
import { mismatches } from "./verify.ts";

export interface LogComparison {
  readonly data: ClusterData;
  readonly chain: Chain;
  readonly last: Segment;
  /** The ranges in which the log claims to be exact. */
  readonly ranges: readonly KeyRange[];
  /** The caller empties it. */
  readonly scratch: Directory;
  readonly nextName: () => string;
  /** Repeats calls to the cluster until an outage is over. */
  readonly retrying: <T>(work: () => Promise<T>) => Promise<T>;
}

/** Ranges that hold all keys in which the end of a log differs from the snapshot of that time. */
export async function* divergedRanges(
  comparison: LogComparison,
): AsyncGenerator<KeyRange, void, undefined> {
  const { data, chain, last, ranges, scratch, nextName, retrying } = comparison;
  const [{ run }, timestamp] = [data, last.to];
  // The oracle has gone back, so the cluster has no such snapshot yet.
  if (ranges.length === 0 || (await retrying(() => data.now())) < timestamp) {
    yield* ranges;
    return;
  }
  const log = { segments: last.number, to: timestamp };
  const point = await chainAt(run, { chain, log, timestamp, range: chain[0], scratch, nextName });
  const { hasStoreBackups: hasNewStores } = await retrying(() => clusterInfo(run, data.cluster));
  const compared = { data, chain: point.chain, prefix: EMPTY_KEY, timestamp, hasNewStores };
  const regions = await retrying(() => data.byRegion(ranges));
  const progress: Progress = {
    phase: "verifying",
    total: regions.length,
    done: 0,
    keys: 0,
    bytes: 0,
  };
  run.onPhase(progress);
  for (const region of regions) {
    const found = await retrying(async () => {
      let hull: KeyRange | undefined;
      for await (const chunk of mismatches(compared, region, progress))
        hull = { start: hull?.start ?? chunk[0]!.key, end: keyAfter(chunk.at(-1)!.key) };
      return hull;
    });
    if (found !== undefined) yield found;
    progress.done += 1;
  }
}
