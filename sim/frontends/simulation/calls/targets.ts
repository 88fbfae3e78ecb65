/**
 * Numbers a run's requests, and tells new work from repetitions (docs/design/042-call-faults.md).
 */
import { ensure } from "../../../base/collections.ts";
import type { Client, World } from "../../../kernel/world.ts";
import type { Target } from "./choices.ts";
import { isWrite, type Request, siteOf } from "./requests.ts";
import type { Waits } from "./waits.ts";

/** What the host knows of the code that is running. */
export interface Caller {
  /** Equal for the calls that come through the same lines of the program. */
  source(): string;
  isEmbedded(): boolean;
}

/** Mutable: the requests of one process that have the same source, kind and keys. */
interface Series {
  id: number;
  content: number | undefined;
  repeats: number;
  /** The program's number of writes at the last request. */
  writes: number;
}

/** Mutable. */
interface Counts {
  readonly bySite: Map<string, number>;
  readonly bySource: Map<string, number>;
  readonly series: Map<string, Series>;
  sinceWrite: number;
  /** The number of series of writes that the process has begun. */
  progress: number;
}

export class Targets {
  readonly #world: World;
  readonly #waits: Waits;
  readonly #counts = new Map<string, Counts>();
  readonly #sources = new Map<string, number>();
  #writes = 0;
  #series = 0;

  constructor(world: World, waits: Waits) {
    this.#world = world;
    this.#waits = waits;
  }

  /** Numbers sources by their first use, so that no path or line number decides anything. */
  numberOf(source: string): number {
    return ensure(this.#sources, source, () => this.#sources.size);
  }

  noteWrite({ name }: Client): void {
    this.#writes += 1;
    this.#countsOf(name).sinceWrite = 0;
  }

  count({ name, guest }: Client, request: Request, held: Target["held"]): Target {
    const counts = this.#countsOf(name);
    const site = siteOf(request);
    const { id, repeats } = this.#seriesOf(counts, request);
    return {
      client: name,
      site,
      number: increment(counts.bySite, site),
      rank: increment(counts.bySource, `${request.source} ${request.kind}`),
      series: id,
      repeats,
      sinceWrite: counts.sinceWrite++,
      request,
      canCrash: guest?.crash !== undefined,
      held,
      atUs: this.#world.timeUs,
    };
  }

  #seriesOf(counts: Counts, request: Request): Series {
    const { source, kind, keys, checksum } = request;
    // A fault makes the run longer. The heartbeats and polls of that time are no new work.
    const { isStalling } = this.#waits;
    const name = `${source} ${kind} ${kind === "scan" && isStalling ? "" : keys.join()}`;
    const series = ensure(counts.series, name, () => ({
      id: 0,
      content: 0,
      repeats: 0,
      writes: -1,
    }));
    const content = isWrite(request) ? checksum : counts.progress;
    if (series.id === 0 || (content !== series.content && !isStalling)) {
      series.id = this.#series += 1;
      counts.progress += Number(isWrite(request));
    }
    series.content = content;
    series.repeats = series.writes === this.#writes ? series.repeats + 1 : 0;
    series.writes = this.#writes;
    return series;
  }

  #countsOf(process: string): Counts {
    return ensure(this.#counts, process, () => ({
      bySite: new Map(),
      bySource: new Map(),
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
