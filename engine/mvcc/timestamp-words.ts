/** A timestamp as two unsigned words, for loops over versions that must not allocate. */
import type { KeyBytes } from "../storage/table/entry-bytes.ts";

export class TimestampWords {
  high = 0;
  low = 0;

  static of(timestamp: bigint): TimestampWords {
    const words = new TimestampWords();
    words.high = Number(timestamp >> 32n);
    words.low = Number(timestamp & 0xffff_ffffn);
    return words;
  }

  get timestamp(): bigint {
    return (BigInt(this.high) << 32n) | BigInt(this.low);
  }

  /** Takes the timestamp of a version's key. */
  read({ keyWords, keyEnd }: KeyBytes): this {
    this.high = ~keyWords.getInt32(keyEnd - 8) >>> 0;
    this.low = ~keyWords.getInt32(keyEnd - 4) >>> 0;
    return this;
  }

  set({ high, low }: TimestampWords): void {
    this.high = high;
    this.low = low;
  }

  isBelow({ high, low }: TimestampWords): boolean {
    return this.high < high || (this.high === high && this.low < low);
  }
}
