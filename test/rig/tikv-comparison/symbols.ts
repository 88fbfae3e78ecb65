/**
 * The symbols by which steps name what differs between two clusters and between two runs.
 *
 * @a        the key `a` behind the case's prefix
 * v…300     `v`, filled up with dots to 300 bytes
 * t7        the case's timestamp number 7; t7+1 is the next one, and t7-10s lies 10 s before it
 * t7+       in a reply: a timestamp that a store has calculated between t7 and t8
 * c7        the commit timestamp that the store has calculated for the transaction t7
 * max       2^64 - 1
 */
import { composeTimestamp, LOGICAL_BITS, MAX_TIMESTAMP } from "../../../engine/base/timestamp.ts";
import type { Setting } from "./steps.ts";

/** Half of the default life time of old versions. */
const PAST_MS = 300_000;
const PAST_STEP_MS = 1000;
/** Requests add at most this much to a past timestamp. */
const MAX_OFFSET = 63n;
/** Cases that begin in the same millisecond must not share a past timestamp. */
const LOGICAL_SLOTS = 2 ** LOGICAL_BITS / 64;
/** A timestamp of the year 1987. Smaller numbers are taken for counts. */
const LEAST_TIMESTAMP = 2n ** 57n;
const TIMESTAMP = /^([tc])(\d+)(?:([+-]\d+)(s?))?$/;

export class Symbols {
  readonly #prefix: string;
  readonly #pastCount: number;
  readonly #firstPast: bigint;
  readonly #oracle: () => Promise<bigint>;
  readonly #timestamps: bigint[] = [];
  /** By start timestamp. */
  readonly #calculated = new Map<bigint, bigint>();

  /** The prefix of a case with the head `t` has the length of a table's prefix in TiDB. */
  constructor(setting: Setting, caseNumber: number, oracle: () => Promise<bigint>) {
    this.#prefix = setting.keyHead + String(caseNumber).padStart(8, "0");
    this.#pastCount = setting.pastTimestamps;
    this.#firstPast = composeTimestamp(Date.now() - PAST_MS, (caseNumber % LOGICAL_SLOTS) * 64);
    this.#oracle = oracle;
  }

  /** Draws the timestamps that `step` names, and all before them, so that they ascend. */
  async drawFor(step: object): Promise<void> {
    const timestamps = this.#timestamps;
    for (const [, index] of JSON.stringify(step).matchAll(/"t(\d+)(?:[+-]\d+s?)?"/g)) {
      while (timestamps.length <= Number(index)) {
        const past =
          this.#firstPast + (BigInt(timestamps.length * PAST_STEP_MS) << BigInt(LOGICAL_BITS));
        timestamps.push(timestamps.length < this.#pastCount ? past : await this.#oracle());
      }
    }
  }

  noteCalculated(startTs: bigint, minCommitTs: bigint): void {
    if (minCommitTs > (this.#calculated.get(startTs) ?? 0n))
      this.#calculated.set(startTs, minCommitTs);
  }

  bytesOf(text: string): string {
    const [start, length = 0] = text.split("…");
    return start!.replace(/^@/, () => this.#prefix).padEnd(Number(length), ".");
  }

  textOf(bytes: string): string {
    const text = bytes.startsWith(this.#prefix) ? `@${bytes.slice(this.#prefix.length)}` : bytes;
    const dots = text.indexOf(".".repeat(100));
    return dots >= 0 && /^\.+$/.test(text.slice(dots))
      ? `${text.slice(0, dots)}…${bytes.length}`
      : text;
  }

  numberOf(written: number | string): bigint {
    if (written === "max") return MAX_TIMESTAMP;
    const match = TIMESTAMP.exec(String(written));
    if (match === null) return BigInt(written);
    const [, kind, index, offset = "0", unit] = match;
    const timestamp = this.#timestamps[Number(index)];
    // Shrinking may have removed the prewrite that calculates the timestamp.
    if (kind === "c")
      return this.#calculated.get(timestamp ?? 0n) ?? (this.#timestamps.at(-1) ?? 0n) + 1n;
    return (
      timestamp! +
      (unit === "s" ? (BigInt(offset) * 1000n) << BigInt(LOGICAL_BITS) : BigInt(offset))
    );
  }

  nameOf(value: bigint): number | string {
    if (value === MAX_TIMESTAMP) return "max";
    if (value < LEAST_TIMESTAMP) return Number(value);
    if (value >= 2n ** 62n) return String(value);
    const index = this.#timestamps.findLastIndex((timestamp) => timestamp <= value);
    if (index < 0) return "timestamp";
    const offset = value - this.#timestamps[index]!;
    if (offset === 0n) return `t${index}`;
    return index < this.#pastCount && offset <= MAX_OFFSET ? `t${index}+${offset}` : `t${index}+`;
  }
}
