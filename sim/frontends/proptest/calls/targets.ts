/**
 * Numbers a run's requests, and tells new work from repetitions
 * (docs/design/testing-programs.md#faults-at-a-programs-calls).
 */
import type { Key } from "../../../../engine/base/bytes.ts";
import type { Client, World } from "../../../kernel/world.ts";
import { isWrite } from "./catalog.ts";
import type { Target } from "./choices.ts";
import type { CallLine, CollectionCall } from "./reached.ts";
import { maskedSiteOf, type Request, siteOf } from "./requests.ts";
import type { Waits } from "./waits.ts";

/** What the host knows of the code that is running. */
export interface Caller {
  /** The line of the call, and for a commit then the lines that have written in its transaction. */
  lines(): readonly CallLine[];
  call(): CollectionCall | undefined;
  isEmbedded(): boolean;
}

/** Mutable: the requests of one process that have the same source, kind and keys. */
interface Series {
  id: number;
  content: number | undefined;
  repeats: number;
  attempts: number;
  /** The program's numbers of writes and of sleeps at the last request. */
  writes: number;
  sleeps: number;
}

/** Mutable. */
interface Counts {
  readonly bySite: Map<string, number>;
  readonly bySource: Map<string, number>;
  readonly seriesBySource: Map<string, number>;
  readonly series: Map<string, Series>;
  sinceWrite: number;
  /** The number of series of writes that the process has begun. */
  progress: number;
}

/** A source with more requests for each series is repetitive. */
const REQUESTS_PER_SERIES = 3;

const sourceOf = ({ source, kind }: Request): string => `${source} ${kind}`;

export class Targets {
  readonly #world: World;
  readonly #waits: Waits;
  readonly #counts = new Map<string, Counts>();
  readonly #sources = new Map<CallLine, number>();
  readonly #lines: CallLine[] = [];
  readonly #lastWrites = new Map<
    Key,
    { readonly source: Request["source"]; readonly number: number }
  >();
  #writes = 0;
  #sleeps = 0;
  #series = 0;

  constructor(world: World, waits: Waits) {
    this.#world = world;
    this.#waits = waits;
  }

  /** Numbers sources by their first use, so that no path or line number decides anything. */
  numberOf(line: CallLine): number {
    return this.#sources.getOrInsertComputed(line, () => this.#lines.push(line) - 1);
  }

  linesOf({ source, writers = [] }: Request): readonly CallLine[] {
    return source === undefined ? [] : [source, ...writers].map((one) => this.#lines[one]!);
  }

  noteWrite({ name }: Client, { source, kind, keys }: Request): void {
    const counts = this.#countsOf(name);
    const write = { source, number: (this.#writes += 1) };
    counts.sinceWrite = 0;
    for (const key of keys) this.#lastWrites.set(key, write);
    const series = counts.series.get(
      `${source} ${kind === "commit" ? "prewrite" : kind} ${keys.join()}`,
    );
    if (series !== undefined) series.attempts = 0;
  }

  count({ name, guest }: Client, request: Request, held: Target["held"]): Target {
    const counts = this.#countsOf(name);
    const next = (site: string): Pick<Target, "site" | "number"> => ({
      site,
      number: increment(counts.bySite, site),
    });
    // The numbers in schedules count a request with an id at both of its sites.
    const unmasked = next(siteOf(request));
    const masked = maskedSiteOf(request);
    if (request.kind === "sleep") this.#sleeps += 1;
    const { id, repeats, attempts } = this.#seriesOf(counts, request);
    const rank = increment(counts.bySource, sourceOf(request));
    return {
      client: name,
      ...(masked === undefined ? unmasked : next(masked)),
      rank,
      series: id,
      position: this.#series,
      isRepetitive: rank > REQUESTS_PER_SERIES * counts.seriesBySource.get(sourceOf(request))!,
      attempt: attempts,
      repeats,
      sinceWrite: counts.sinceWrite++,
      request,
      canCrash: guest?.crash !== undefined,
      restarts: guest?.restarts === true,
      held,
      atUs: this.#world.timeUs,
    };
  }

  #seriesOf(counts: Counts, request: Request): Series {
    const { source, kind, keys, checksum } = request;
    // A fault makes the run longer. The heartbeats and polls of that time are no new work.
    const { isStalling } = this.#waits;
    const name = `${source} ${kind} ${kind === "scan" && isStalling ? "" : keys.join()}`;
    const series = counts.series.getOrInsertComputed(name, () => ({
      id: 0,
      content: 0,
      repeats: 0,
      attempts: 0,
      writes: -1,
      sleeps: 0,
    }));
    const content = isWrite(request) ? checksum : counts.progress;
    const isReplaced = (key: Key): boolean => {
      const last = this.#lastWrites.get(key);
      return last !== undefined && last.source !== source && last.number > series.writes;
    };
    const isNew = content !== series.content || (isWrite(request) && keys.some(isReplaced));
    const isPeriodic = isStalling && series.sleeps !== this.#sleeps;
    if (series.id === 0 || (isNew && !isPeriodic)) {
      increment(counts.seriesBySource, sourceOf(request));
      series.id = this.#series += 1;
      counts.progress += Number(isWrite(request));
    }
    series.content = content;
    series.attempts += 1;
    series.sleeps = this.#sleeps;
    series.repeats = series.writes === this.#writes ? series.repeats + 1 : 0;
    series.writes = this.#writes;
    return series;
  }

  #countsOf(process: string): Counts {
    return this.#counts.getOrInsertComputed(process, () => ({
      bySite: new Map(),
      bySource: new Map(),
      seriesBySource: new Map(),
      series: new Map(),
      sinceWrite: Infinity,
      progress: 0,
    }));
  }
}

export function increment<Name>(counts: Map<Name, number>, name: Name): number {
  const count = (counts.get(name) ?? 0) + 1;
  counts.set(name, count);
  return count;
}
