/** Raw reads, puts and compare-and-swaps, judged by the simulator's linearizability checker. */
import type { Key } from "../../../../engine/base/bytes.ts";
import type { RawClient } from "../../../../client/index.ts";
import { checkKey } from "../../../../sim/checkers/linearizability.ts";
import {
  emptyHistory,
  explain,
  freshValue,
  invoke,
  type Record,
} from "../../../../sim/checkers/history.ts";
import { FINAL_TIMEOUT, nowUs, outcomeOf, textOf, TIMEOUT } from "./workload.ts";

export const REGISTER_PREFIXES: readonly string[] = ["r0/", "r1/"];
/** Bounds the history of a key, and so the checker's search. */
const SWAPS_PER_KEY = 400;

export class Registers {
  /** By prefix: when the last successful write began. */
  readonly writtenUs: Map<string, number> = new Map();
  readonly #history = emptyHistory();

  async read(client: RawClient, name: string, prefix: string): Promise<void> {
    await this.#read(client, name, this.#keyOf(prefix), TIMEOUT).catch(outcomeOf);
  }

  async swap(client: RawClient, name: string, prefix: string): Promise<void> {
    const key = this.#keyOf(prefix);
    const expected = await this.#read(client, name, key, TIMEOUT).catch(outcomeOf);
    if (typeof expected !== "number") return;
    const value = freshValue(this.#history);
    const record = invoke(this.#history, key, { ...begin(name), type: "swap", expected, value });
    try {
      const from = expected === 0 ? undefined : String(expected);
      const { swapped, previous } = await client.compareAndSwap(key, from, String(value), TIMEOUT);
      record.swapped = swapped;
      complete(record, previous);
      if (swapped) this.writtenUs.set(prefix, record.start);
    } catch (error) {
      record.refused = outcomeOf(error) === "fail";
    }
  }

  async put(client: RawClient, name: string, prefix: string): Promise<void> {
    const [key, value] = [this.#keyOf(prefix), freshValue(this.#history)];
    const record = invoke(this.#history, key, { ...begin(name), type: "write", value });
    await client
      .put(key, String(value), TIMEOUT)
      .then(() => complete(record, undefined), outcomeOf);
  }

  /** Reads every key once more. Returns the anomalies. */
  async check(client: RawClient): Promise<readonly string[]> {
    const anomalies: string[] = [];
    for (const [key, records] of this.#history.keys) {
      await this.#read(client, "final", key, FINAL_TIMEOUT);
      const verdict = checkKey(records.filter(({ refused }) => !refused));
      if (verdict.type === "violated") anomalies.push(explain(key, verdict.core));
      if (verdict.type === "undecided") anomalies.push(`the history of ${key} is undecided`);
    }
    return anomalies;
  }

  summary(): string {
    const records = [...this.#history.keys.values()].flat();
    const answered = records.filter(({ end }) => end < Infinity).length;
    return `raw operations: ${answered} ok, ${records.length - answered} failed or unknown`;
  }

  #keyOf(prefix: string): Key {
    return `${prefix}${Math.floor(this.#history.nextValue / SWAPS_PER_KEY)}` as Key;
  }

  async #read(client: RawClient, name: string, key: Key, options: typeof TIMEOUT): Promise<number> {
    const record = invoke(this.#history, key, { ...begin(name), type: "read" });
    complete(record, await client.get(key, options));
    return record.seen;
  }
}

function begin(client: string): Pick<Record, "client" | "start" | "startUs"> {
  const start = nowUs();
  return { client, start, startUs: Math.floor(start) };
}

function complete(record: Record, seen: Uint8Array | undefined): void {
  record.seen = Number(textOf(seen));
  record.end = nowUs();
  record.endUs = Math.ceil(record.end);
}
