/** The recent samples at three resolutions, and the heat maps made from them. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { EMPTY_KEY, type Key, keyAfter } from "../../engine/base/bytes.ts";
import type {
  BorderKind,
  HeatColumn,
  HeatMap,
  HeatMetric,
  HeatWindow,
} from "../../engine/placement/admin/dashboard-types.ts";
import type { Catalog } from "../../engine/placement/catalog/catalog.ts";
import type { KeySample } from "../../engine/protocol/gen/pdpb.ts";
import { boundOf, rowsOf } from "./heat-rows.ts";
import { mergeSamples, METRICS, project } from "./heat-sample.ts";
import type { Axis, Sample } from "./heat-sample.ts";
import { isCut } from "./key-samples.ts";
import { borderText, keyText } from "./text.ts";

export interface HeatQuery {
  readonly metric: HeatMetric;
  readonly window: HeatWindow;
  /** Two of the `bounds` of an earlier map. They are keys, so they outlast splits and merges. */
  readonly from?: Key;
  readonly to?: Key;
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

const keyBytesOf = ({ ranges, keys }: Sample): number =>
  ranges.reduce((sum, { start }) => sum + start.length, 0) +
  [...keys.reads, ...keys.writes].reduce((sum, { key }) => sum + key.length, 0);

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
  async heatMap(query: HeatQuery, kind: BorderKind, catalog?: Catalog): Promise<HeatMap> {
    const { metric, from = EMPTY_KEY, to = EMPTY_KEY } = query;
    const samples = this.#samples(WINDOWS.indexOf(query.window));
    if (samples.length === 0) return { metric, rows: [], bounds: [], columns: [] };
    const sampled = metric === "size" ? undefined : () => sampledKeys(samples, metric);
    const { axis, borders, inner } = rowsOf(this.#axis, from, to, sampled);
    const place = METRICS.indexOf(metric);
    const columns: HeatColumn[] = [];
    for (const sample of samples) {
      const values = project(sample, axis, borders).map((load) => rounded(load[place]!));
      columns.push({ startMs: sample.startMs, endMs: sample.endMs, values });
      await nextTurn();
    }
    const keys = borders.map((rank) => axis.starts[rank] ?? EMPTY_KEY);
    const plainText = (key: Key): string =>
      kind === "raw" ? borderText(key, kind, catalog) : keyText(key, catalog);
    const innerText = (key: Key): string =>
      isCut(key) ? plainText(key).replace(/…?$/, "…") : plainText(key);
    const texts = keys.map((key) => {
      if (!inner.has(key)) return borderText(key, kind, catalog);
      return key.endsWith("\0") ? `after ${innerText(key.slice(0, -1) as Key)}` : innerText(key);
    });
    const rows = borders.slice(1).map((end, i) => ({
      start: texts[i]!,
      end: texts[i + 1]!,
      ...(keys[i + 1] === keyAfter(keys[i]!) && {
        key: innerText(keys[i]!),
        ...(isCut(keys[i]!) && { isPrefix: true as const }),
      }),
      regions: new Set(axis.ids.slice(borders[i], end)).size,
      firstRegion: axis.ids[borders[i]!]!,
    }));
    return { metric, rows, bounds: keys.map(boundOf), columns };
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

function sampledKeys(samples: readonly Sample[], metric: HeatMetric): readonly KeySample[] {
  const kind = metric === "reads" || metric === "readBytes" ? "reads" : "writes";
  return samples.flatMap(({ keys }) => keys[kind]);
}
