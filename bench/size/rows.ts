/**
 * Rows of 1 KB under YCSB's workload A, through transactions: half reads and half updates of
 * uniformly chosen rows. A value is a function of its row and version, so every read is checked.
 */
import { randomBytes, randomInt } from "node:crypto";
import type { TxnClient } from "../../client/index.ts";

const VALUE_BYTES = 1000;
/** The load writes blocks of adjacent keys, in scrambled order. */
const BLOCK_ROWS = 128;
const LOADERS = 8;
const PATIENT = { timeoutMs: 120_000 };
/** Odd, so that multiplying by it permutes the 32-bit numbers. */
const SCRAMBLE = 0x9e3779b1;
const MAX_MESSAGES = 10;

const scrambled = (n: number): number => Math.imul(n, SCRAMBLE) >>> 0;
const digits = (n: number, count: number): string => String(n).padStart(count, "0");
const keyOf = (row: number): string =>
  `user${digits(scrambled(Math.floor(row / BLOCK_ROWS)), 10)}${digits(row % BLOCK_ROWS, 3)}`;

export const ROW_BYTES: number = keyOf(0).length + VALUE_BYTES;

export class Rows {
  readonly count: number;
  /** The total size of the keys and values that were committed. */
  writtenBytes = 0;
  failedCalls = 0;
  wrongRows = 0;
  /** About the first failed calls and wrong rows. */
  readonly messages: string[] = [];
  /** Milliseconds. The reader empties them. */
  readonly latencies: { read: number[]; update: number[] } = { read: [], update: [] };
  readonly #client: TxnClient;
  /** Values do not compress. */
  readonly #bytes = randomBytes(1 << 24);
  /** By row. They differ during an update, and after one that failed. */
  readonly #acknowledged: Uint32Array;
  readonly #attempted: Uint32Array;

  constructor(client: TxnClient, bytes: number) {
    this.#client = client;
    this.count = BLOCK_ROWS * Math.ceil(bytes / ROW_BYTES / BLOCK_ROWS);
    this.#acknowledged = new Uint32Array(this.count);
    this.#attempted = new Uint32Array(this.count);
  }

  async load(): Promise<void> {
    let next = 0;
    const loader = async (): Promise<void> => {
      while (next < this.count) {
        const first = next;
        next += BLOCK_ROWS;
        await this.#client.transaction(async (transaction) => {
          for (let row = first; row < first + BLOCK_ROWS; row++)
            await transaction.put(keyOf(row), this.#valueOf(row, 0));
        }, PATIENT);
        this.writtenBytes += BLOCK_ROWS * ROW_BYTES;
      }
    };
    await Promise.all(Array.from({ length: LOADERS }, loader));
  }

  /** Calls have the client's default timeouts. Each row is updated by only one of the callers. */
  async run(callers: number, stop: AbortSignal): Promise<void> {
    const caller = async (_: unknown, number: number): Promise<void> => {
      while (!stop.aborted) {
        const kind = randomInt(2) === 0 ? "read" : "update";
        const own = number + callers * randomInt(Math.floor(this.count / callers));
        const startMs = performance.now();
        try {
          await (kind === "read" ? this.#read(randomInt(this.count)) : this.#update(own));
        } catch (error) {
          this.failedCalls += 1;
          this.#note(`${kind}: ${String(error)}`);
        }
        this.latencies[kind].push(performance.now() - startMs);
      }
    };
    await Promise.all(Array.from({ length: callers }, caller));
  }

  /** Compares every key and value. It takes a new snapshot for each part, to stay ahead of GC. */
  async compare(): Promise<void> {
    const firsts = Array.from({ length: this.count / BLOCK_ROWS }, (_, i) => i * BLOCK_ROWS);
    const starts = new Map(firsts.map((row) => [keyOf(row), row]));
    const isSeen = new Uint8Array(this.count);
    let after: Uint8Array | undefined;
    for (let isDone = false; !isDone;) {
      isDone = true;
      const snapshot = await this.#client.snapshot(undefined, PATIENT);
      for await (const { key, value } of snapshot.scan({ after, limit: 100_000, ...PATIENT })) {
        [after, isDone] = [key, false];
        const text = Buffer.from(key).toString("latin1");
        const row = (starts.get(`${text.slice(0, -3)}000`) ?? NaN) + Number(text.slice(-3));
        if (isSeen[row] === 0 && text === keyOf(row)) {
          isSeen[row] = 1;
          this.#check(row, value, this.#acknowledged[row]!);
        } else this.#noteWrong(`${text} was never written, or is listed twice`);
      }
    }
    isSeen.forEach((seen, row) => seen === 1 || this.#noteWrong(`${keyOf(row)} is missing`));
  }

  async #read(row: number): Promise<void> {
    const least = this.#acknowledged[row]!;
    this.#check(row, await this.#client.get(keyOf(row)), least);
  }

  /** Reads the row first, as go-ycsb's TiKV driver does. */
  async #update(row: number): Promise<void> {
    const version = ++this.#attempted[row]!;
    await this.#client.transaction(async (transaction) => {
      this.#check(row, await transaction.get(keyOf(row)), this.#acknowledged[row]!);
      await transaction.put(keyOf(row), this.#valueOf(row, version));
    });
    this.#acknowledged[row] = version;
    this.writtenBytes += ROW_BYTES;
  }

  #check(row: number, value: Uint8Array | undefined, least: number): void {
    const most = this.#attempted[row]!;
    if (value === undefined) return this.#noteWrong(`${keyOf(row)} is missing`);
    for (let version = least; version <= most; version++)
      if (this.#valueOf(row, version).equals(value)) return;
    this.#noteWrong(`${keyOf(row)} has none of the versions ${least} to ${most}`);
  }

  #valueOf(row: number, version: number): Buffer {
    const at = scrambled(scrambled(row) + version) % (this.#bytes.length - VALUE_BYTES);
    return this.#bytes.subarray(at, at + VALUE_BYTES);
  }

  #noteWrong(message: string): void {
    this.wrongRows += 1;
    this.#note(message);
  }

  #note(message: string): void {
    if (this.messages.length < MAX_MESSAGES) this.messages.push(message);
  }
}
