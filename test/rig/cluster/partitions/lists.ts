/** List-append transactions in every commit mode, judged by the simulator's isolation checkers. */
import type { TxnClient } from "../../../../client/index.ts";
import type { Access, History, Transaction } from "../../histories/history.ts";
import { checkIsolation } from "../../histories/isolation.ts";
import { checkSerializable, checkValidatedReads } from "./serializable.ts";
import { checkSnapshots } from "../../histories/snapshots.ts";
import { type Draw, FINAL_TIMEOUT, nowUs, outcomeOf, textOf, TIMEOUT } from "./workload.ts";

export const LIST_PREFIXES: readonly string[] = ["t0/", "t1/", "t2/"];
/** New keys take over after this many appends, which bounds the lists. */
const APPENDS_PER_GENERATION = 500;

const listOf = (bytes: Uint8Array | undefined): number[] =>
  JSON.parse(textOf(bytes).split(" ")[0] || "[]") as number[];

export interface ListOptions {
  /** Follows the prefix in every key, to keep the keys of two histories apart. */
  readonly tag?: string;
  /** Follows the list in every value. */
  readonly marker?: string;
  /** Makes half of the transactions serializable. */
  readonly mixesLevels?: boolean;
}

/** The anomalies of a history in which every commit has its timestamp. */
export const anomaliesOf = (history: History): string[] =>
  [
    ...checkIsolation(history, { isolation: "snapshot", order: "real time" }),
    ...checkSnapshots(history),
    ...checkSerializable(history),
    ...checkValidatedReads(history),
  ].map(({ name, text }) => `${name}: ${text}`);

export class Lists {
  /** By prefix: when the last successful write began. */
  readonly writtenUs: Map<string, number> = new Map();
  readonly #history: Transaction[] = [];
  readonly #options: ListOptions;
  #lastValue = 0;

  constructor(options: ListOptions = {}) {
    this.#options = options;
  }

  get history(): History {
    return this.#history;
  }

  async transact(
    client: TxnClient,
    name: string,
    draw: Draw,
    limit: { readonly timeoutMs: number } = TIMEOUT,
  ): Promise<void> {
    const coin = (): boolean => draw(2) === 0;
    const [begin, pessimistic] = [nowUs(), coin()];
    const { tag = "", marker = "", mixesLevels = false } = this.#options;
    const serializable = mixesLevels && coin();
    const transaction = await client
      .begin({
        ...limit,
        pessimistic,
        isolation: serializable ? "serializable" : "snapshot",
        onePC: coin(),
        asyncCommit: coin(),
        lockTtlMs: 3000,
        replicaRead: draw(4) === 0 ? "any" : "leader",
      })
      .catch(outcomeOf);
    if (typeof transaction === "string") return;
    const accesses: Access[] = [];
    const written: string[] = [];
    let asked = Infinity;
    let commitTs: bigint | undefined;
    let outcome: Transaction["outcome"] = "ok";
    try {
      for (const prefix of LIST_PREFIXES.filter(() => draw(3) > 0)) {
        const key = `${prefix}${tag}${Math.floor(this.#lastValue / APPENDS_PER_GENERATION)}/${draw(3)}`;
        const appends = coin();
        const locking = appends && pessimistic;
        const seen = listOf(await transaction[locking ? "getForUpdate" : "get"](key, limit));
        accesses.push({ type: "read", key, seen, locking });
        if (!appends) continue;
        const value = ++this.#lastValue;
        accesses.push({ type: "append", key, value });
        written.push(prefix);
        await transaction.put(key, `${JSON.stringify([...seen, value])} ${marker}`, limit);
      }
      asked = nowUs();
      commitTs = await transaction.commit(limit);
      for (const prefix of written) this.writtenUs.set(prefix, begin);
    } catch (error) {
      outcome = outcomeOf(error);
    }
    const { startTs } = transaction;
    this.#record({
      client: name,
      begin,
      asked,
      outcome,
      startTs,
      commitTs,
      pessimistic,
      serializable,
      accesses,
    });
    await transaction.rollback();
  }

  /**
   * Finds the commit timestamps that clients did not learn, by bisecting over snapshots. It must
   * run before GC removes those.
   */
  async findCommits(client: TxnClient): Promise<void> {
    for (const [index, one] of this.#history.entries()) {
      if (one.outcome !== "unknown" || one.commitTs !== undefined) continue;
      const append = one.accesses.find((access) => access.type === "append");
      // A process was killed in the commit of a transaction that only read.
      if (append === undefined) continue;
      const { key, value } = append;
      const isVisible = async (at: bigint): Promise<boolean> =>
        listOf(await (await client.snapshot(at)).get(key, FINAL_TIMEOUT)).includes(value);
      let [before, commitTs]: [bigint, bigint] = [
        one.startTs!,
        await client.timestamp(FINAL_TIMEOUT),
      ];
      if (!(await isVisible(commitTs))) continue;
      while (commitTs - before > 1n) {
        const middle = (before + commitTs) / 2n;
        if (await isVisible(middle)) commitTs = middle;
        else before = middle;
      }
      this.#history[index] = { ...one, commitTs };
    }
  }

  /** Reads every key once more. Returns the anomalies. */
  async check(client: TxnClient): Promise<readonly string[]> {
    const begin = nowUs();
    const startTs = await client.timestamp(FINAL_TIMEOUT);
    const snapshot = await client.snapshot(startTs);
    const accesses: Access[] = [];
    for (const key of new Set(this.#history.flatMap((one) => one.accesses).map((one) => one.key))) {
      const seen = listOf(await snapshot.get(key, FINAL_TIMEOUT));
      accesses.push({ type: "read", key, seen, locking: false });
    }
    const readOnly = { outcome: "ok", commitTs: undefined, pessimistic: false } as const;
    this.#record({ ...readOnly, client: "final", begin, asked: nowUs(), startTs, accesses });
    await this.findCommits(client);
    return anomaliesOf(this.#history);
  }

  summary(): string {
    const count = (outcome: string): number =>
      this.#history.filter((one) => one.outcome === outcome).length;
    return `transactions: ${count("ok")} ok, ${count("fail")} failed, ${count("unknown")} unknown`;
  }

  #record(one: Omit<Transaction, "name" | "end" | "stale">): void {
    const end = one.outcome === "unknown" ? Infinity : nowUs();
    this.#history.push({ ...one, name: `T${this.#history.length}`, end, stale: false });
  }
}
