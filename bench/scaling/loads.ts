/** The loads of `bench scaling`. The same code drives simulated and real clusters. */
import type { TxnClient } from "../../client/core/txn/txn-client.ts";

export const OPERATIONS = ["gets", "scans", "inserts", "updates", "transfers"] as const;
export const DISTRIBUTIONS = ["uniform", "skewed"] as const;

export interface Load {
  readonly operation: (typeof OPERATIONS)[number];
  readonly keys: (typeof DISTRIBUTIONS)[number];
}

export type Client = Pick<TxnClient, "get" | "put" | "scan" | "transaction">;

/** There is one client for each store. */
export const CALLERS_PER_CLIENT = 64;
export const ROWS = 100_000;
/** Only every tenth row exists at first, which makes the start cheap. Reads choose among these. */
const STORED_EVERY = 10;
const SCANNED_ROWS = 10;
const BATCH_ROWS = 500;
const VALUE = new Uint8Array(100).fill(7);

export const keyOf = (row: number): string => `k${String(row).padStart(6, "0")}`;

export async function fill(client: Client): Promise<void> {
  for (let from = 0; from < ROWS; from += BATCH_ROWS * STORED_EVERY) {
    await client.transaction(async (txn) => {
      for (let i = 0; i < BATCH_ROWS; i++) await txn.put(keyOf(from + i * STORED_EVERY), VALUE);
    });
  }
}

/** With skewed keys, a tenth of the rows get nine tenths of the operations. */
function rowOf({ keys }: Load, random: () => number): number {
  if (keys === "uniform") return Math.floor(random() * ROWS);
  return Math.floor(ROWS * (random() < 0.9 ? random() / 10 : 0.1 + 0.9 * random()));
}

async function operate(client: Client, load: Load, random: () => number): Promise<unknown> {
  const row = rowOf(load, random);
  const stored = keyOf(row - (row % STORED_EVERY));
  if (load.operation === "gets") return client.get(stored);
  if (load.operation === "inserts") return client.put(`${keyOf(row)}/${random()}`, VALUE);
  if (load.operation === "scans") {
    const rows = [];
    for await (const one of client.scan({ start: stored, limit: SCANNED_ROWS })) rows.push(one);
    return rows;
  }
  const keys = (load.operation === "updates" ? [row] : [row, rowOf(load, random)]).map(keyOf);
  return client.transaction(async (txn) => {
    await Promise.all(keys.map((key) => txn.get(key)));
    for (const key of keys) await txn.put(key, VALUE);
  });
}

/** Each caller begins an operation when its last one has ended. */
export class Callers {
  succeeded = 0;
  failed = 0;
  #isStopped = false;
  readonly #running: Promise<void>[] = [];
  readonly #start: (client: Client) => void;

  constructor(clients: readonly Client[], each: number, load: Load, random: () => number) {
    this.#start = (client) => {
      for (let i = 0; i < each; i++) this.#running.push(this.#repeat(client, load, random));
    };
    this.add(clients);
  }

  add(clients: readonly Client[]): void {
    for (const client of clients) this.#start(client);
  }

  async #repeat(client: Client, load: Load, random: () => number): Promise<void> {
    while (!this.#isStopped) {
      await operate(client, load, random).then(
        () => (this.succeeded += 1),
        () => (this.failed += 1),
      );
    }
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#running);
  }
}

export interface Measurement {
  /** Successful operations a second. */
  readonly rate: number;
  readonly failed: number;
  /** Microseconds of each server's thread for one operation. The busiest store is first. */
  readonly storeUs: readonly number[];
  readonly pdUs: number;
}

/** `readTimes` returns microseconds: of the clock, of PD's thread, and of each store's. */
export async function measure(
  callers: Pick<Callers, "succeeded" | "failed">,
  readTimes: () => readonly number[],
  wait: () => Promise<void>,
): Promise<Measurement> {
  const before = readTimes();
  const { succeeded } = callers;
  await wait();
  const count = callers.succeeded - succeeded;
  const [wallUs, pdUs, ...storeUs] = readTimes().map((us, i) => (us - before[i]!) / count);
  storeUs.sort((a, b) => b - a);
  return { rate: 1e6 / wallUs!, failed: callers.failed, storeUs, pdUs: pdUs! };
}

export const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);

/** The busiest store against the mean. */
export const imbalanceOf = ({ storeUs }: Measurement): number =>
  (storeUs[0]! * storeUs.length) / sum(storeUs);
