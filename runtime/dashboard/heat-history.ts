/** The recent samples at three resolutions, and the heat maps made from them. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { EMPTY_KEY } from "../../engine/base/bytes.ts";
import type {
  HeatColumn,
  HeatMap,
  HeatMetric,
  HeatWindow,
} from "../../engine/placement/admin/dashboard-types.ts";
import type { Catalog } from "../../engine/placement/catalog/catalog.ts";
import { MAX_ROWS, mergeSamples, METRICS, project } from "./heat-sample.ts";
import type { Axis, Sample } from "./heat-sample.ts";
import { borderText } from "./text.ts";

export interface HeatQuery {
  readonly metric: HeatMetric;
  readonly window: HeatWindow;
  /** The ids of the first and last region. One that no longer exists is no bound. */
  readonly from?: number | undefined;
  readonly to?: number | undefined;
}

interface Level {
  readonly samples: Sample[];
  /** The newest samples, which the next level does not cover yet. */
  readonly unmerged: Sample[];
  keyBytes: number;
}

export const SAMPLE_MS = 5000;
/** One for each level. */
export const WINDOWS: readonly HeatWindow[] = ["10m", "2h", "24h"];
const MERGE_FACTOR = 12;
/** Both per level. */
const MAX_SAMPLES = 120;
const MAX_KEY_BYTES = 8 << 20;

const keyBytesOf = ({ ranges }: Sample): number =>
  ranges.reduce((sum, { start }) => sum + start.length, 0);

export class HeatHistory {
  readonly #levels: Level[] = WINDOWS.map(() => ({ samples: [], unmerged: [], keyBytes: 0 }));
  #axis: Axis = { starts: [], ids: [] };

  /** `axis` has the regions as of `sample`, at least one. */
  add(sample: Sample, axis: Axis): void {
    this.#axis = axis;
    let next = sample;
    for (const level of this.#levels) {
      level.samples.push(next);
      level.keyBytes += keyBytesOf(next);
      while (level.samples.length > MAX_SAMPLES || level.keyBytes > MAX_KEY_BYTES) {
        level.keyBytes -= keyBytesOf(level.samples.shift()!);
      }
      if (level === this.#levels.at(-1) || level.unmerged.push(next) < MERGE_FACTOR) return;
      next = mergeSamples(level.unmerged.splice(0), axis);
    }
  }

  /** `catalog` gives the names of keyspaces. */
  async heatMap(query: HeatQuery, catalog?: Catalog): Promise<HeatMap> {
    const axis = this.#axis;
    const borders = rowBorders(axis, query);
    const metric = METRICS.indexOf(query.metric);
    const columns: HeatColumn[] = [];
    for (const sample of this.#samples(WINDOWS.indexOf(query.window))) {
      const values = project(sample, axis, borders).map((load) => rounded(load[metric]!));
      columns.push({ startMs: sample.startMs, endMs: sample.endMs, values });
      await nextTurn();
    }
    const keys = borders.map((rank) => borderText(axis.starts[rank] ?? EMPTY_KEY, catalog));
    const rows = borders.slice(1).map((end, i) => ({
      start: keys[i]!,
      end: keys[i + 1]!,
      regions: end - borders[i]!,
      firstRegion: axis.ids[borders[i]!]!,
      lastRegion: axis.ids[end - 1]!,
    }));
    return { metric: query.metric, rows, columns };
  }

  #samples(level: number): readonly Sample[] {
    const finer = this.#levels.slice(0, level).reverse();
    const samples = [...this.#levels[level]!.samples, ...finer.flatMap((one) => one.unmerged)];
    const sinceMs = (samples.at(-1)?.endMs ?? 0) - SAMPLE_MS * MAX_SAMPLES * MERGE_FACTOR ** level;
    return samples.filter(({ endMs }) => endMs > sinceMs);
  }
}

const rounded = (value: number): number =>
  value >= 100 ? Math.round(value) : Math.round(value * 100) / 100;

/** All rows but the last have the same number of regions, so that their sums compare. */
function rowBorders({ ids }: Axis, { from, to }: HeatQuery): number[] {
  const first = from === undefined ? 0 : Math.max(0, ids.indexOf(from));
  const last = to === undefined ? -1 : ids.indexOf(to, first);
  const end = last < 0 ? ids.length : last + 1;
  const borders: number[] = [];
  const step = Math.ceil((end - first) / MAX_ROWS);
  for (let rank = first; rank < end; rank += step) borders.push(rank);
  return [...borders, end];
}
