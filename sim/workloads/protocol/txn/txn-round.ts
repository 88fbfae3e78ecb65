/** A round of transactions: its timestamps, its transactions and the check of its history. */
import { Key, keyAfter } from "../../../../engine/base/bytes.ts";
import { MAX_TIMESTAMP } from "../../../../engine/base/timestamp.ts";
import { atomicityProblem, type TxnSummary } from "../../../checkers/protocol/txn/guarantees.ts";
import { checkTxnHistory } from "../../../checkers/protocol/txn/model.ts";
import { EMPTY_ROW, greatest, type Rows } from "../../../checkers/protocol/txn/records.ts";
import type { World } from "../../../kernel/world.ts";
import { between } from "../../../base/random.ts";
import { joinAll, showHistory } from "../round.ts";
import { StoreRound } from "../store-round.ts";
import { replicasOf } from "../../../cluster/replicas.ts";

export interface Txn extends TxnSummary {
  readonly primary: Key;
  /** Some of its pessimistic locks name another primary. */
  readonly changesPrimary: boolean;
  readonly useAsyncCommit: boolean;
  readonly tryOnePc: boolean;
}

/** With the prefix, the first fills one group of the key encoding; the second is its successor. */
const SUFFIXES: readonly string[] = ["a", "a\0", "b", "c\xff", "d"];

export class TxnRound extends StoreRound {
  readonly txns: Txn[] = [];
  /** The model's state at the last check; undefined before the first. */
  rows: Rows | undefined;
  /** The greatest timestamp that PD has issued to this round. */
  latest = 0n;
  readonly timestamps: bigint[] = [];
  #leaderships = leaderships(this.world);
  #isUndecided = false;
  #initial: Rows | undefined;

  drawKeys(): void {
    const suffixes = SUFFIXES.slice(0, between(this.random, 2, SUFFIXES.length));
    this.keys = suffixes.map((suffix) => Key(this.prefix + suffix));
  }

  async timestamp(): Promise<bigint> {
    const ts = await this.connection.cluster.placement.timestamp(this.backoff());
    this.latest = greatest(this.latest, ts);
    this.timestamps.push(ts);
    return ts;
  }

  /** At or next to a timestamp in use, and not ahead of PD. */
  nearTimestamp(): bigint {
    const base = this.oneOf(this.oneIn(3) ? this.timestamps : this.timestamps.slice(-4));
    const ts = base + this.oneOf([-1n, 0n, 0n, 1n]);
    return ts < this.latest ? ts : this.latest;
  }

  async begin(primary: Key, options: Partial<Txn> = {}): Promise<Txn> {
    const txn: Txn = {
      startTs: await this.timestamp(),
      forUpdateTs: 0n,
      written: new Set(),
      statuses: new Set(),
      primary,
      changesPrimary: false,
      useAsyncCommit: false,
      tryOnePc: false,
      ...options,
    };
    this.txns.push(txn);
    return txn;
  }

  /** Reads all records of `keys` into the history. */
  async inspect(keys: readonly Key[] = this.keys): Promise<void> {
    await joinAll(keys.map((key) => this.send(key, "MvccGetByKey", { key })));
    const fields = {
      startKey: this.keys[0]!,
      endKey: keyAfter(this.keys.at(-1)!),
      maxVersion: MAX_TIMESTAMP,
    };
    await this.sendByRegion(keys, "KvScanLock", () => fields);
  }

  /**
   * Checks the history. With `isSettled`, all transactions have ended. False if it is not legal.
   */
  async check(isSettled: boolean): Promise<boolean> {
    if (this.#isUndecided) return false;
    const { attempts, world, connection } = this;
    const lastIssued = await this.timestamp();
    const isDisturbed = !connection.isCalm || leaderships(world) !== this.#leaderships;
    const mayLoseLocks = isDisturbed && (world.knobs.inMemoryLocks || world.knobs.pipelinedLocks);
    const initial = this.#initial ?? new Map(this.keys.map((key) => [key, EMPTY_ROW]));
    const rows = this.conclude(
      checkTxnHistory({ initial, attempts, lastIssued, mayLoseLocks }),
      attempts,
    );
    this.rows = rows;
    this.#isUndecided = rows === undefined;
    if (rows === undefined || !isSettled) return rows !== undefined;
    const problem = this.txns.map((txn) => atomicityProblem(rows, txn)).find(Boolean);
    this.report(problem, problem && showHistory(attempts));
    return true;
  }

  /** Begins a new history from `rows`. No request may be outstanding. */
  restart(rows: Rows): void {
    this.#initial = rows;
    this.attempts = [];
  }
}

/** Changes whenever a leader or the range of a region does. */
const leaderships = ({ stores }: World): string =>
  stores
    .flatMap((store) => replicasOf(store))
    .map(({ region, raft }) => `${region.regionEpoch?.version} ${raft.term} ${raft.role}`)
    .join();
