/** Table reads of one tick's background work, counted against a budget in bytes. */
import type { ReadView } from "../../storage/table/cache.ts";
import { sampleReadAhead } from "../../storage/table/sampling.ts";
import { ReadAhead } from "../../storage/table/stream.ts";
import { TOMBSTONE } from "../../storage/table/types.ts";

const BYTES_PER_TICK = 4 << 20;
/** The cost of reading a sample, besides its size. */
export const SAMPLE_COST: number = 64 << 10;
const LOOKUP_COST = 1 << 10;

export class BackgroundReader {
  readonly ahead: ReadAhead = new ReadAhead();
  readonly sampleAhead: ReadAhead = sampleReadAhead();
  #remaining = BYTES_PER_TICK;

  get hasBudget(): boolean {
    return this.#remaining > 0;
  }

  charge(bytes: number): void {
    this.#remaining -= bytes;
  }

  /** Lookups in `view` that charge the budget. */
  lookups(view: ReadView): Pick<ReadView, "get"> {
    return {
      get: (table, key) => {
        const entry = view.get(table, key);
        this.charge(LOOKUP_COST + (entry === undefined || entry === TOMBSTONE ? 0 : entry.length));
        return entry;
      },
    };
  }
}
