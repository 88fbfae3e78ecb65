/** The client library's transport to nodes in the same process. */
import { ENCODING_FAILED } from "../client/core/calls/error-texts.ts";
import { FeedInbox } from "../client/core/feed/inbox.ts";
import type { Answer, CallOptions, FeedStream, Transport } from "../client/core/ports.ts";
import type { ChangeDataEvent } from "../engine/protocol/gen/cdcpb.ts";
import { CHANGE_DATA_SERVICE } from "../engine/protocol/services.ts";
import type { PdCall, PdReply, TikvCall, TikvReply } from "../engine/protocol/services.ts";
import * as status from "../engine/protocol/status.ts";
import { AdmissionQueue } from "../engine/service/admission/queue.ts";
import type { AdmittedWaiter } from "../engine/service/admission/entry.ts";
import { CANCELLED, failed } from "../client/core/transport/call-failures.ts";
import type { StoreHost } from "../server/node/store-host.ts";
import type { Requests } from "../server/service/requests.ts";
import type { StreamCall } from "../server/service/streams.ts";
import { copyOf, copyOfRequest, copyOfResponse } from "./copies.ts";

const failure = (code: number, message: string): ReturnType<typeof failed> =>
  failed({ code, message }, undefined);
const LATE = failure(status.DEADLINE_EXCEEDED, "deadline exceeded");
const TTL_TOO_LARGE = failure(
  status.INVALID_ARGUMENT,
  `${ENCODING_FAILED}: the time to live of its locks is too large`,
);
const STOPPED = failure(status.UNAVAILABLE, "the database has stopped");

export class LocalTransport implements Transport {
  /** Calls that were made so far, and those without an answer. */
  readonly calls: { made: number; pending: number } = { made: 0, pending: 0 };
  readonly #member: Requests;
  readonly #store: StoreHost;
  readonly #feeds = new Set<StreamCall>();
  readonly #admission: AdmissionQueue;
  readonly #called: () => void;
  #closed = false;

  constructor(member: Requests, store: StoreHost, called: () => void) {
    this.#called = called;
    this.#member = member;
    this.#store = store;
    this.#admission = new AdmissionQueue(store.requests);
  }

  tikv(_: string, call: TikvCall, options: CallOptions): Promise<Answer<TikvReply>> {
    const request = copyOfRequest(call);
    if (request === undefined) return Promise.resolve(TTL_TOO_LARGE);
    return this.#call(this.#store.requests, call.method, request, options);
  }

  pd(_: string, { method, request }: PdCall, options: CallOptions): Promise<Answer<PdReply>> {
    return this.#call(this.#member, method, request, options);
  }

  /** The store may send its next message when the client has taken the last. */
  readonly feed: () => FeedStream = () => {
    const method = CHANGE_DATA_SERVICE.methods.EventFeedV2;
    const { streams } = this.#store;
    const inbox = new FeedInbox();
    let flushed: (() => void) | undefined;
    const taken = (): void => {
      const callback = flushed;
      flushed = undefined;
      callback?.();
    };
    const call: StreamCall = {
      method,
      context: undefined,
      lastMessageBytes: 0,
      send: (event) => inbox.push(copyOf(event as ChangeDataEvent), taken),
      whenFlushed: (callback) => (inbox.size === 0 ? callback() : void (flushed = callback)),
      setPaused: () => undefined,
      end: (code?: number, message?: string) => {
        this.#feeds.delete(call);
        inbox.end({ code: code ?? status.OK, message: message ?? "" });
      },
      abort: (code, message) => {
        call.end(code, message);
        streams.cancelled(call);
      },
    };
    if (this.#closed) inbox.end(STOPPED);
    else this.#feeds.add(call);
    return {
      send: (request) => {
        if (!this.#feeds.has(call)) return;
        this.#called();
        streams.message(call, request);
      },
      receive: () => inbox.receive(),
      cancel: () => call.abort(CANCELLED.code, CANCELLED.message),
    };
  };

  /** Calls in progress and later ones end as lost. */
  close(): void {
    this.#closed = true;
    this.#admission.clear();
    this.#member.cancelAll(this);
    this.#store.requests.cancelAll(this);
    for (const call of this.#feeds) call.abort(STOPPED.code, STOPPED.message);
  }

  #call<Reply>(
    requests: Requests,
    method: string,
    request: unknown,
    { timeoutMs, signal }: CallOptions,
  ): Promise<Answer<Reply>> {
    if (signal?.aborted === true) return Promise.resolve(CANCELLED);
    if (this.#closed) return Promise.resolve(STOPPED);
    const isForPd = requests === this.#member;
    this.#called();
    return new Promise((resolve) => {
      const settle = (answer: Answer<Reply>): void => {
        if (waiter.ended) return;
        waiter.ended = true;
        clearTimeout(timer);
        signal?.removeEventListener("abort", cancel);
        this.calls.pending -= 1;
        resolve(answer);
      };
      const giveUp = (answer: Answer<Reply>): void => {
        settle(answer);
        if (waiter.ticket !== undefined) requests.cancel(waiter.ticket);
      };
      const waiter: AdmittedWaiter & { ended: boolean } = {
        call: this,
        ticket: undefined,
        ended: false,
        answered: (given) => {
          const response = isForPd
            ? given
            : copyOfResponse({ method, response: given } as TikvReply);
          settle({ ok: true, reply: { method, response } as Reply });
        },
        refused: (code, message) => settle(failure(code, message)),
        cancelled: () => settle(STOPPED),
      };
      const cancel = (): void => giveUp(CANCELLED);
      // Node keeps the list of such timers for the next call. The ticker keeps the process alive.
      const timer = setTimeout(giveUp, timeoutMs, LATE).unref();
      signal?.addEventListener("abort", cancel);
      this.calls.made += 1;
      this.calls.pending += 1;
      if (isForPd) waiter.ticket = requests.ask(method, request, waiter);
      else this.#admission.admit(method, request, waiter);
    });
  }
}
