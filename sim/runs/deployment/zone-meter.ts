/** Turns the waits of one zone's prober into that zone's figures. */
import type { World } from "../../kernel/world.ts";
import type { Causes } from "./causes.ts";
import {
  type CallKind,
  type ClientFigures,
  lengthMs,
  type Period,
  type Stretch,
} from "./downtime.ts";
import { Prober, type Wait } from "./prober.ts";

export interface ZoneOptions {
  readonly name: string;
  readonly zone: string | undefined;
  /** Whether other zones have clients too. */
  readonly isOneOfMany: boolean;
  /** A shorter wait is not listed among the outages. */
  readonly outageUs: number;
  readonly causes: Causes;
  /** Called when a wait has ended that is the longest so far. */
  readonly onLongest: () => void;
}

/** A longer list loses its oldest entries. */
const MAX_OUTAGES = 1000;

export class ZoneMeter {
  readonly prober: Prober;
  readonly #world: World;
  readonly #options: ZoneOptions;
  readonly #longest: Partial<Record<CallKind, Period>> = {};
  readonly #outages: Record<CallKind, readonly Stretch[]> = { read: [], commit: [] };
  /** The waits that only the end of the faults has ended, and what their figures say of that. */
  readonly #cutShort = new Map<Wait, Pick<Period, "isOpen" | "isForGood">>();

  constructor(world: World, options: ZoneOptions) {
    this.#world = world;
    this.#options = options;
    this.prober = new Prober(world, options.name, {
      phase: () => options.causes.phase,
      onSuccess: (wait) => this.#noteSuccess(wait),
    });
  }

  /** The waits that began until `beforeUs` and still go on would not have ended by themselves. */
  noteCutShort(beforeUs: number, isForGood: boolean): void {
    for (const wait of this.prober.waiting) {
      if (wait.fromUs <= beforeUs)
        this.#cutShort.set(wait, { isOpen: true, ...(isForGood && { isForGood }) });
    }
  }

  /** The longest wait so far, which may be one that goes on. */
  unavailable(kind: CallKind): Period | undefined {
    const oldest = this.#oldest(kind);
    const open = oldest && ({ ...this.#periodOf(oldest), isOpen: true } as const);
    return lengthMs(open) > lengthMs(this.#longest[kind]) ? open : this.#longest[kind];
  }

  /** `endUs` is when the probes have stopped. */
  figures(endUs: number): ClientFigures {
    const { read, commit } = this.prober.latencies;
    const outages = (kind: CallKind): readonly Stretch[] =>
      this.#withOutage(this.#outages[kind], this.#oldest(kind));
    return {
      zone: this.#options.zone,
      writesUnavailable: this.unavailable("commit"),
      readsUnavailable: this.unavailable("read"),
      medianMs: { read: read.mediansMs(endUs), commit: commit.mediansMs(endUs) },
      outages: { read: outages("read"), commit: outages("commit") },
    };
  }

  #oldest(kind: CallKind): Wait | undefined {
    return this.prober.waiting.values().find((wait) => wait.kind === kind);
  }

  #noteSuccess(wait: Wait): void {
    const { kind } = wait;
    this.#outages[kind] = this.#withOutage(this.#outages[kind], wait);
    const lastsMs = this.#cutShort.get(wait)?.isForGood ? Infinity : this.#stretchOf(wait).lastsMs;
    if (lastsMs <= lengthMs(this.#longest[kind])) return;
    this.#longest[kind] = this.#periodOf(wait);
    this.#options.onLongest();
  }

  /** The wait lasts until now, so it absorbs all outages that end after its start. */
  #withOutage(outages: readonly Stretch[], wait: Wait | undefined): readonly Stretch[] {
    if (wait === undefined || this.#world.timeUs - wait.fromUs < this.#options.outageUs)
      return outages;
    const own = this.#stretchOf(wait);
    const earlier = outages.filter(({ fromMs, lastsMs }) => fromMs + lastsMs < own.fromMs);
    const fromMs = Math.min(own.fromMs, outages[earlier.length]?.fromMs ?? Infinity);
    return [...earlier, { fromMs, lastsMs: own.fromMs - fromMs + own.lastsMs }].slice(-MAX_OUTAGES);
  }

  #stretchOf({ fromUs }: Wait): Stretch {
    const { timeUs, trace } = this.#world;
    return { fromMs: (fromUs - trace.originUs) / 1000, lastsMs: (timeUs - fromUs) / 1000 };
  }

  #periodOf(wait: Wait): Period {
    const { zone, isOneOfMany, causes } = this.#options;
    const subject = this.prober.awaitsTimestamps(wait)
      ? "timestamps, which every transaction needs"
      : `region ${wait.group}`;
    return {
      ...this.#stretchOf(wait),
      ...this.#cutShort.get(wait),
      subject: isOneOfMany ? `in zone ${zone}, ${subject}` : subject,
      cause: causes.since(wait.fromUs),
    };
  }
}
