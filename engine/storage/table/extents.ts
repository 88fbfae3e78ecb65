/** Ranges of immutable files that are being read asynchronously, or were and are still held. */
import { assert } from "../../base/assert.ts";
import type { Ticket } from "../../base/ids.ts";
import type { DiskRead, FileName, ReadEffect } from "../disk.ts";

export interface Extent<Holder> {
  readonly file: FileName;
  readonly start: number;
  /** May lie beyond the end of the file. */
  readonly end: number;
  /** How many extents of a sequential read came before it; negative if that read descends. */
  readonly sequence: number;
  /** Undefined while the read is in flight. */
  result: DiskRead | undefined;
  readonly holders: Set<Holder>;
}

const NO_EFFECTS: readonly ReadEffect[] = [];

export class Extents<Holder> {
  /** The size of all extents. */
  bytes: number = 0;
  readonly #byFile: Map<FileName, Extent<Holder>[]> = new Map();
  readonly #inFlight: Map<Ticket, Extent<Holder>> = new Map();
  #effects: ReadEffect[] = [];
  #lastTicket = 0;

  get inFlight(): number {
    return this.#inFlight.size;
  }

  of(file: FileName): readonly Extent<Holder>[] {
    return this.#byFile.get(file) ?? [];
  }

  /** Issues a read. The extent lives until it is complete and has no holder. */
  add(file: FileName, start: number, end: number, sequence: number): Extent<Holder> {
    assert(start >= 0 && start < end, "an extent has bytes");
    const holders = new Set<Holder>();
    const extent: Extent<Holder> = { file, start, end, sequence, result: undefined, holders };
    const others = this.#byFile.get(file);
    if (others === undefined) this.#byFile.set(file, [extent]);
    else others.push(extent);
    const ticket = ++this.#lastTicket as Ticket;
    this.#inFlight.set(ticket, extent);
    this.#effects.push({ type: "read", ticket, file, offset: start, length: end - start });
    this.bytes += end - start;
    return extent;
  }

  /** The reads that were issued since the last call. */
  takeEffects(): readonly ReadEffect[] {
    const effects = this.#effects;
    if (effects.length === 0) return NO_EFFECTS;
    this.#effects = [];
    return effects;
  }

  complete(ticket: Ticket, result: DiskRead): Extent<Holder> {
    const extent = this.#inFlight.get(ticket);
    assert(extent !== undefined, "a read completes once");
    this.#inFlight.delete(ticket);
    extent.result = result;
    this.#dropIfUnused(extent);
    return extent;
  }

  release(extent: Extent<Holder>, holder: Holder): void {
    assert(extent.holders.delete(holder), "only a holder releases an extent");
    this.#dropIfUnused(extent);
  }

  #dropIfUnused(extent: Extent<Holder>): void {
    if (extent.holders.size > 0 || extent.result === undefined) return;
    const all = this.#byFile.get(extent.file)!;
    if (all.length === 1) this.#byFile.delete(extent.file);
    else all.splice(all.indexOf(extent), 1);
    this.bytes -= extent.end - extent.start;
  }
}
