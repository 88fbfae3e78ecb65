/**
 * A GC barrier at the position of a watch. It is renewed only when the watch advances, so it
 * expires if the application hangs or dies. Failures are ignored: stores refuse a position that was
 * collected.
 */
import type { Timestamp } from "../../base/timestamp.ts";
import { DeleteGCBarrierRequest, SetGCBarrierRequest } from "../../protocol/gen/pdpb.ts";
import { Backoff } from "../backoff.ts";
import type { Cluster } from "../cluster.ts";
import { ClientError } from "../errors.ts";
import type { Signal } from "../ports.ts";

const CALL_MS = 1000;
const MAX_RENEWAL_MS = 10_000;

export class GcHold {
  readonly #cluster: Cluster;
  readonly #holdMs: number;
  readonly #signal: Signal | undefined;
  readonly #barrierId: string;
  #renewAtMs = Number.NEGATIVE_INFINITY;

  /** With a `holdMs` of 0 it does nothing. */
  constructor(cluster: Cluster, holdMs: number, signal: Signal | undefined) {
    this.#cluster = cluster;
    this.#holdMs = holdMs;
    this.#signal = signal;
    this.#barrierId = `watch-${Math.floor(cluster.ports.random.next() * 2 ** 52).toString(36)}`;
  }

  get isDue(): boolean {
    return this.#holdMs > 0 && this.#cluster.ports.clock.nowMs() >= this.#renewAtMs;
  }

  /** Does nothing if the barrier was moved a short time ago. */
  async moveTo(barrierTs: Timestamp): Promise<void> {
    if (!this.isDue) return;
    const { placement, ports } = this.#cluster;
    this.#renewAtMs = ports.clock.nowMs() + Math.min(this.#holdMs / 4, MAX_RENEWAL_MS);
    const ttlSeconds = BigInt(Math.ceil(this.#holdMs / 1000));
    await this.#call(this.#signal, async (backoff) => {
      const keyspaceScope = await placement.gcScope(backoff);
      const fields = { keyspaceScope, barrierId: this.#barrierId, barrierTs, ttlSeconds };
      await placement.attempt(backoff, "SetGCBarrier", (header) => ({
        method: "SetGCBarrier",
        request: SetGCBarrierRequest.make({ header, ...fields }),
      }));
    });
  }

  async release(): Promise<void> {
    if (this.#holdMs === 0) return;
    const { placement } = this.#cluster;
    await this.#call(undefined, async (backoff) => {
      const fields = {
        keyspaceScope: await placement.gcScope(backoff),
        barrierId: this.#barrierId,
      };
      await placement.attempt(backoff, "DeleteGCBarrier", (header) => ({
        method: "DeleteGCBarrier",
        request: DeleteGCBarrierRequest.make({ header, ...fields }),
      }));
    });
  }

  async #call(
    signal: Signal | undefined,
    call: (backoff: Backoff) => Promise<void>,
  ): Promise<void> {
    try {
      await call(new Backoff(this.#cluster.ports, CALL_MS, signal));
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
    }
  }
}
