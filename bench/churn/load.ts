/**
 * The mixed load. Its live data stays at a steady size: records that are written at one end of a
 * window and deleted at the other, large values that are overwritten, values that expire, and a
 * queue that is polled from its start.
 */
import { randomBytes, randomInt } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { RawClient } from "../../engine/client/raw-client.ts";

const RECORD_BYTES = 2048;
const BATCH = 64;
const BATCH_BYTES = BATCH * RECORD_BYTES;
const LARGE_BYTES = 1 << 20;
/** Of the live data; records are the rest. */
const LARGE_SHARE = 0.3;
const JOBS = 32;
export const TTL_SECONDS = 10;
const PATIENT = { timeoutMs: 60_000 };

const numbered = (prefix: string, n: number): string => `${prefix}/${String(n).padStart(9, "0")}`;
const keysOf = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, i) => numbered(prefix, i));
/** Consecutive batches lie in 16 different places of the key space. */
const batchPrefix = (n: number): string => numbered(`record/${(n % 16).toString(16)}`, n);

export class ChurnLoad {
  /** Milliseconds, by operation. */
  readonly latencies: Map<string, number[]> = new Map();
  readonly errors: string[] = [];
  readonly liveBytes: number;
  writtenBytes = 0;
  readonly #client: RawClient;
  readonly #bytes = randomBytes(LARGE_BYTES);
  readonly #batches: number;
  readonly #largeValues: number;
  /** The first batch of records that is not deleted. */
  #oldest = 0;

  constructor(client: RawClient, bytes: number) {
    this.#client = client;
    this.#largeValues = Math.ceil((bytes * LARGE_SHARE) / LARGE_BYTES);
    this.#batches = Math.ceil((bytes * (1 - LARGE_SHARE)) / BATCH_BYTES);
    this.liveBytes = this.#largeValues * LARGE_BYTES + this.#batches * BATCH_BYTES;
  }

  async fill(): Promise<void> {
    await inParallel(this.#largeValues, (n) => this.#put([numbered("large", n)], LARGE_BYTES));
    await inParallel(this.#batches, (n) => this.#put(keysOf(batchPrefix(n), BATCH), RECORD_BYTES));
    this.writtenBytes = 0;
  }

  /** Writes about `bytesPerSecond` until `isDone`. */
  async run(bytesPerSecond: number, isDone: () => boolean): Promise<void> {
    const repeat = async (
      perSecond: number,
      body: (n: number) => Promise<unknown>,
    ): Promise<void> => {
      for (let n = 0; !isDone(); n++) await Promise.all([body(n), sleep(1000 / perSecond)]);
    };
    await Promise.all([
      repeat((0.4 * bytesPerSecond) / BATCH_BYTES, () => this.#replaceOldest()),
      repeat((0.4 * bytesPerSecond) / LARGE_BYTES, () => {
        const key = numbered("large", randomInt(this.#largeValues));
        return this.#timed("put 1 MiB", () => this.#put([key], LARGE_BYTES));
      }),
      repeat((0.2 * bytesPerSecond) / BATCH_BYTES, (n) => {
        const keys = keysOf(numbered("ttl", n), BATCH);
        return this.#timed("put with TTL", () => this.#put(keys, RECORD_BYTES, TTL_SECONDS));
      }),
      repeat(20, (n) =>
        this.#timed("enqueue", () => this.#put(keysOf(numbered("queue", n), JOBS), 100)),
      ),
      repeat(40, () => this.#timed("poll and dequeue", () => this.#dequeue())),
      repeat(200, () => this.#timed("get", () => this.#getRecord())),
    ]);
  }

  /** Checks one key of every batch that was ever written, and the large values at both ends. */
  async verify(): Promise<void> {
    await inParallel(this.#oldest + this.#batches, (n) =>
      this.#expect(
        numbered(batchPrefix(n), n % BATCH),
        n < this.#oldest ? undefined : RECORD_BYTES,
      ),
    );
    for (const n of [0, this.#largeValues - 1])
      await this.#expect(numbered("large", n), LARGE_BYTES);
  }

  async #replaceOldest(): Promise<void> {
    const n = this.#oldest;
    const keys = keysOf(batchPrefix(n + this.#batches), BATCH);
    await this.#timed("put records", () => this.#put(keys, RECORD_BYTES));
    this.#oldest += 1;
    const prefix = batchPrefix(n);
    await (n % 3 === 0
      ? this.#timed("delete range", () =>
          this.#client.deleteRange(`${prefix}/`, `${prefix}0`, PATIENT),
        )
      : this.#timed("delete keys", () => this.#client.batchDelete(keysOf(prefix, BATCH), PATIENT)));
  }

  async #getRecord(): Promise<void> {
    const n = this.#oldest + randomInt(this.#batches);
    const key = numbered(batchPrefix(n), randomInt(BATCH));
    const value = await this.#client.get(key, PATIENT);
    if (value === undefined && n >= this.#oldest) throw new Error(`${key} is missing`);
  }

  async #dequeue(): Promise<void> {
    const keys: Uint8Array[] = [];
    const jobs = this.#client.scan({ start: "queue/", end: "queue0", limit: 4 * JOBS, ...PATIENT });
    for await (const { key } of jobs) keys.push(key);
    if (keys.length > 0) await this.#client.batchDelete(keys, PATIENT);
  }

  async #put(keys: readonly string[], bytes: number, ttlSeconds = 0): Promise<void> {
    const value = this.#bytes.subarray(0, bytes);
    await this.#client.batchPut(
      keys.map((key) => [key, value] as const),
      { ...PATIENT, ttlSeconds },
    );
    this.writtenBytes += keys.length * bytes;
  }

  async #expect(key: string, bytes: number | undefined): Promise<void> {
    const value = await this.#client.get(key, PATIENT);
    const isRight =
      bytes === undefined || value === undefined
        ? bytes === value
        : this.#bytes.subarray(0, bytes).equals(value);
    if (!isRight)
      this.errors.push(`${key} has ${value?.length ?? "no"} bytes, expected ${bytes ?? "none"}`);
  }

  async #timed(name: string, operation: () => Promise<void>): Promise<void> {
    const start = performance.now();
    await operation().catch((error: unknown) => this.errors.push(`${name}: ${String(error)}`));
    if (!this.latencies.has(name)) this.latencies.set(name, []);
    this.latencies.get(name)?.push(performance.now() - start);
  }
}

async function inParallel(count: number, work: (n: number) => Promise<void>): Promise<void> {
  let next = 0;
  const worker = async (): Promise<void> => {
    while (next < count) await work(next++);
  };
  await Promise.all(Array.from({ length: 4 }, worker));
}
