/**
 * The time to live of a transaction's locks, and the heartbeats that extend it. Others may roll the
 * transaction back once its primary lock has expired.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import type { Timestamp } from "../../../engine/base/timestamp.ts";
import { TxnHeartBeatRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { Backoff } from "../calls/backoff.ts";
import { type Cluster, REPEATABLE } from "../routing/cluster.ts";
import type { Signal } from "../ports.ts";
import type { SentCalls } from "../calls/sent-calls.ts";
import { Ending } from "../calls/signals.ts";
import { lockTtlOf, type TransactionOptions } from "./transaction-options.ts";

export class Heartbeat {
  /** The calls of the commit. One that an overloaded store has refused has no lock yet. */
  commitCalls: SentCalls | undefined;
  readonly #cluster: Cluster;
  readonly #startTs: Timestamp;
  readonly #options: TransactionOptions;
  readonly #bornMs: number;
  readonly #stopped = new Ending();
  /** The size of the commit. */
  #keys = 0;
  #bytes = 0;
  #isStarted = false;
  #isPrimaryLocked = false;

  constructor(cluster: Cluster, startTs: Timestamp, options: TransactionOptions) {
    this.#cluster = cluster;
    this.#startTs = startTs;
    this.#options = options;
    this.#bornMs = cluster.ports.clock.nowMs();
  }

  /** For a lock that is written now. It counts from the start timestamp, as stores do. */
  ttlMs(): number {
    return this.ageMs() + lockTtlOf(this.#options, this.#keys, this.#bytes);
  }

  /** The time since the start timestamp was received. */
  ageMs(): number {
    return Math.round(this.#cluster.ports.clock.nowMs() - this.#bornMs);
  }

  /** Starts heartbeats for a primary that is locked. With `cancelsTimer`, `stop` ends the pause. */
  start(primary: Key, cancelsTimer: boolean = false): void {
    this.onPrimaryLocked();
    void this.#run(primary, cancelsTimer ? this.#stopped : undefined);
  }

  /** Starts heartbeats before the prewrite, and returns the time to live for its requests. */
  startCommit(primary: Key, keys: number, bytes: number): () => number {
    [this.#keys, this.#bytes] = [keys, bytes];
    void this.#run(primary, this.#stopped);
    return () => this.ttlMs();
  }

  onPrimaryLocked(): void {
    this.#isPrimaryLocked = true;
  }

  stop(): void {
    this.#stopped.abort();
  }

  /** Sends one each half of the time to live, however long a reply takes. Never rejects. */
  async #run(primary: Key, signal: Signal | undefined): Promise<void> {
    if (this.#isStarted) return;
    this.#isStarted = true;
    const { clock, log, closed } = this.#cluster.ports;
    const everyMs = lockTtlOf(this.#options, 0, this.#bytes) / 2;
    for (let pauseMs = everyMs; ;) {
      await clock.sleep(pauseMs, signal);
      if (this.#stopped.aborted || closed?.aborted === true) return;
      const [sentMs, wasLocked] = [clock.nowMs(), this.#isPrimaryLocked];
      const mayBeLocked = wasLocked || this.commitCalls?.started !== false;
      try {
        // A lock that was there has been rolled back, and the commit will find out.
        if (mayBeLocked && !(await this.#beat(primary, everyMs)) && wasLocked) return;
      } catch (error) {
        log?.({ message: "heartbeat failed", because: String(error) });
      }
      pauseMs = Math.max(0, sentMs + everyMs - clock.nowMs());
    }
  }

  /** False if the primary has no lock. */
  async #beat(primary: Key, timeoutMs: number): Promise<boolean> {
    const backoff = new Backoff(this.#cluster.ports, timeoutMs, undefined);
    const { error } = await this.#cluster.send(backoff, primary, REPEATABLE, (context) => ({
      method: "KvTxnHeartBeat",
      request: TxnHeartBeatRequest.make({
        context,
        primaryLock: primary,
        startVersion: this.#startTs,
        adviseLockTtl: this.ttlMs(),
      }),
    }));
    return error === undefined;
  }
}
