/** What the benchmark `burst` and its client process tell each other. */
import { Key } from "../../engine/base/bytes.ts";

export interface Job {
  /** The path of a build's client library. */
  readonly library: string;
  readonly endpoints: string;
  readonly calls: number;
  readonly rounds: number;
  /** If set, the client makes one burst, during which it loses its connection to the store. */
  readonly isThrottled: boolean;
}

export interface Result {
  /** The median CPU times of a burst. */
  readonly coldMs: number;
  readonly warmMs: number;
  readonly failed: number;
}

/** The key at this fraction of the key range. */
export const keyOf = (fraction: number): Key => Key(`k${fraction.toFixed(8)}`);
