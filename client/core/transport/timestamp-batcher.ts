/**
 * Batches the timestamp requests to one member of the placement driver. Requests that arrive while
 * a call is in flight share the next call, never the current one: its timestamps may be older than
 * they are.
 */
import { TsoRequest, TsoResponse } from "../../../engine/protocol/gen/pdpb.ts";
import type { Answer, CallOptions, Clock } from "../ports.ts";
import { CANCELLED, DEADLINE_EXCEEDED } from "../../../engine/protocol/status.ts";
import { Ending, eitherOf } from "../calls/signals.ts";

/** Makes one call. Never rejects. */
export type SendTso = (request: TsoRequest, timeoutMs: number) => Promise<Answer<TsoResponse>>;
type Waiter = (answer: Answer<TsoResponse>) => void;

const CALL_TIMEOUT_MS = 3000;
/** As in PD's client. The oracle refuses more than a millisecond has. */
export const MAX_TIMESTAMP_BATCH = 10_000;

export const TSO_TIMED_OUT: Answer<never> = {
  ok: false,
  reason: "lost",
  code: DEADLINE_EXCEEDED,
  message: "no timestamp came in time",
};
const ABORTED: Answer<never> = {
  ok: false,
  reason: "cancelled",
  code: CANCELLED,
  message: "cancelled",
};

export class TimestampBatcher {
  readonly #send: SendTso;
  readonly #clock: Clock;
  readonly #gather: (() => Promise<void>) | undefined;
  readonly #waiting: Waiter[] = [];
  #header: TsoRequest["header"];
  #inFlight = false;

  /** Each call first waits for `gather`, so that the first request of a burst does not go alone. */
  constructor(send: SendTso, clock: Clock, gather?: () => Promise<void>) {
    this.#gather = gather;
    this.#send = send;
    this.#clock = clock;
  }

  /** One timestamp. A timeout or cancellation does not affect the rest of the batch. */
  ask({ header }: TsoRequest, { timeoutMs, signal }: CallOptions): Promise<Answer<TsoResponse>> {
    if (signal?.aborted === true) return Promise.resolve(ABORTED);
    this.#header = header;
    return new Promise((resolve) => {
      const answered = new Ending();
      void this.#clock
        .sleep(timeoutMs, eitherOf(answered, signal))
        .then(() => resolve(signal?.aborted === true ? ABORTED : TSO_TIMED_OUT));
      this.#waiting.push((answer) => {
        resolve(answer);
        answered.abort();
      });
      if (!this.#inFlight) void this.#run();
    });
  }

  async #run(): Promise<void> {
    this.#inFlight = true;
    while (this.#waiting.length > 0) {
      if (this.#gather !== undefined) await this.#gather();
      const batch = this.#waiting.splice(0, MAX_TIMESTAMP_BATCH);
      const request = TsoRequest.make({ header: this.#header, count: batch.length });
      const answer = await this.#send(request, CALL_TIMEOUT_MS);
      if (answer.ok) distribute(answer.reply, batch);
      // The member is gone or no longer leads, so the queued requests should go elsewhere too.
      else for (const waiter of [...batch, ...this.#waiting.splice(0)]) waiter(answer);
    }
    this.#inFlight = false;
  }
}

/** The response names the greatest of consecutive timestamps. */
function distribute({ header, timestamp: last }: TsoResponse, batch: readonly Waiter[]): void {
  batch.forEach((waiter, i) => {
    const timestamp = last && { ...last, logical: last.logical - batch.length + 1 + i };
    waiter({ ok: true, reply: TsoResponse.make({ header, count: 1, timestamp }) });
  });
}
