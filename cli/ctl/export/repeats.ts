/**
 * Finds a key that a file has twice with different values. Digests of the lines are divided into
 * partitions by key and spooled, so that memory holds one partition at a time.
 */
import { hash } from "node:crypto";
import type { NumberedPair } from "./reader.ts";
import type { Extent, Spool } from "./spool.ts";

export interface Repeat {
  readonly line: number;
  readonly earlierLine: number;
}

const PARTITIONS = 1024;
const BUFFERED_LINES = 1 << 17;
/** A record is the digests of key and value, and the line in decimal digits. 22 hold 132 bits. */
const DIGEST_CHARACTERS = 22;
/** Stands for the digest of a value, and equals none. */
const ANY_VALUE = "?".repeat(DIGEST_CHARACTERS);

export class RepeatFinder {
  readonly #spool: Spool;
  readonly #bufferedLines: number;
  readonly #partitions = Array.from({ length: PARTITIONS }, () => ({
    records: [] as string[],
    spooled: [] as Extent[],
  }));
  #count = 0;

  constructor(spool: Spool, bufferedLines: number = BUFFERED_LINES) {
    this.#spool = spool;
    this.#bufferedLines = bufferedLines;
  }

  /** Call in the order of the lines. */
  add({ key, value, line }: NumberedPair): void {
    this.#add(digestOf(key), digestOf(value), line);
  }

  /** As `add`, for a key that no other line may have, whatever its value. */
  addOnce(key: string, line: number): void {
    this.#add(digestOf(key), ANY_VALUE, line);
  }

  #add(ofKey: string, ofValue: string, line: number): void {
    const { records } = this.#partitions[partitionOf(ofKey)]!;
    records.push(`${ofKey}${ofValue}${line}`);
    if (++this.#count % this.#bufferedLines !== 0) return;
    for (const { records: full, spooled } of this.#partitions) {
      if (full.length > 0) spooled.push(this.#spool.append(Buffer.from(full.splice(0).join())));
    }
  }

  /** The first line that contradicts an earlier one. */
  first(): Repeat | undefined {
    return this.all().reduce<Repeat | undefined>(
      (found, one) => (one.line < (found?.line ?? Infinity) ? one : found),
      undefined,
    );
  }

  /** The lines that contradict the first one with their key, in no order. */
  *all(): Generator<Repeat> {
    for (const { records, spooled } of this.#partitions) {
      const seen = new Map<string, string>();
      for (const record of this.#recordsOf(spooled, records)) {
        const key = record.slice(0, DIGEST_CHARACTERS);
        const earlier = seen.get(key);
        if (earlier === undefined) seen.set(key, record);
        else if (
          record.includes(ANY_VALUE) ||
          !record.startsWith(earlier.slice(0, 2 * DIGEST_CHARACTERS))
        )
          yield { line: lineOf(record), earlierLine: lineOf(earlier) };
      }
    }
  }

  *#recordsOf(spooled: readonly Extent[], buffered: readonly string[]): Generator<string> {
    for (const extent of spooled) yield* this.#spool.read(extent).toString().split(",");
    yield* buffered;
  }
}

const digestOf = (data: string | Uint8Array): string =>
  hash("sha256", data, "base64").slice(0, DIGEST_CHARACTERS);
const partitionOf = (digest: string): number =>
  ((digest.charCodeAt(0) * 61 + digest.charCodeAt(1)) * 61 + digest.charCodeAt(2)) % PARTITIONS;
const lineOf = (record: string): number => Number(record.slice(2 * DIGEST_CHARACTERS));
