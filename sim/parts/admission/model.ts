/** A store's admission before a model of its thread, in steps of a millisecond. */
import { assert } from "../../../engine/base/assert.ts";
import { Ticket } from "../../../engine/base/ids.ts";
import type { ServerIsBusy } from "../../../engine/protocol/gen/errorpb.ts";
import {
  Context,
  type GetResponse,
  KvPair,
  Mutation,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import { TIKV_SERVICE, type TikvCall } from "../../../engine/protocol/services.ts";
import { STORE_METHODS } from "../../../engine/protocol/store-methods.ts";
import { readWork } from "../../../engine/protocol/work.ts";
import { Admission } from "../../../engine/service/admission/admission.ts";
import { AdmissionQueue } from "../../../engine/service/admission/queue.ts";
import type { Waiter } from "../../../engine/service/ports.ts";
import type { AdmissionConfig } from "../../../engine/store/types.ts";
import { ManualTimers } from "./timers.ts";

const PAIRS = Array<KvPair>(1000).fill(KvPair.make());
export const mutations = (count: number): Mutation[] =>
  Array<Mutation>(count).fill(Mutation.make());

export interface CallSpec {
  readonly method: TikvCall["method"];
  readonly fields?: object;
  readonly context?: Partial<Context>;
  /** The caller leaves after this time, which it states, or after that of its signal. */
  readonly timeoutMs?: number;
  readonly signalMs?: number;
  /** As with the Rust client, it is stated only in `grpc-timeout`. */
  readonly grpcTimeoutMs?: number;
  /** As with client-go, the caller leaves unnoticed after this time, and repeats until then. */
  readonly hiddenMs?: number;
  /** The caller leaves after this time, and has no deadline. */
  readonly leavesAfterMs?: number;
}

export interface ModelCall {
  readonly spec: CallSpec;
  readonly queue: AdmissionQueue;
  readonly sentMs: number;
  readonly leavesMs: number;
  startedMs?: number;
  /** Its position among all started calls, and its request as the store got it. */
  ticket?: Ticket;
  request?: unknown;
  busy?: ServerIsBusy | undefined;
  isStale?: boolean;
  /** Whether any attempt has got a region error. */
  hadError?: boolean;
  /**
   * Set if the call had to show that its caller still waits. Only a first attempt outside an
   * overload may have to.
   */
  probe?: "due" | "needless";
  repeats: number;
  isServed: boolean;
}

export class ModelStore {
  readonly timers: ManualTimers = new ManualTimers();
  readonly admission: Admission;
  readonly calls: ModelCall[] = [];
  starts = 0;
  /** The time between a request's step and its reply, as for a sync or a lock. */
  latencyMs = 0;
  /** What each step costs, whatever its work is. */
  overheadMs = 0;
  /** The pairs in the reply to a scan. */
  scannedKeys = 64;
  unfinishedReads = { small: 0, large: 0 };
  /** Set this to stall the thread. */
  busyUntilMs = 0;
  readonly #workPerMs: number;
  readonly #inbox: { readonly work: number; readonly reply: () => void }[] = [];
  #isTurnDue = false;
  #refusedAtMs = -1;

  constructor(workPerMs: number, config?: AdmissionConfig) {
    this.#workPerMs = workPerMs;
    this.admission = new Admission({
      timers: this.timers,
      config,
      memoryBytes: 0,
      storeId: () => 7,
      unfinishedReads: () => this.unfinishedReads,
      wake: () => void (this.#isTurnDue = true),
      releaseWrites: () => undefined,
    });
  }

  connect(): AdmissionQueue {
    return new AdmissionQueue(this);
  }

  /** The calls that it can serve in a second. */
  capacity(spec: CallSpec): number {
    return (1000 * this.#workPerMs) / this.#workOf(spec.method, this.#requestOf(spec));
  }

  send(queue: AdmissionQueue, spec: CallSpec): ModelCall {
    const sentMs = this.timers.nowMs();
    const leavesMs = sentMs + (deadlineOf(spec) ?? spec.leavesAfterMs ?? Infinity);
    const call: ModelCall = { spec, queue, sentMs, leavesMs, repeats: 0, isServed: false };
    this.calls.push(call);
    this.#attempt(call, this.#requestOf(spec));
    return call;
  }

  #attempt(call: ModelCall, request: { context: Context }): void {
    const { spec, queue } = call;
    const hidesCancellation = spec.hiddenMs !== undefined;
    const hasGone = () => this.timers.nowMs() >= call.leavesMs;
    const repeat = () => {
      if (hasGone()) return;
      call.repeats += 1;
      this.#attempt(call, {
        ...request,
        context: { ...request.context, isRetryRequest: true },
      });
    };
    queue.admit(spec.method, request, {
      call,
      ticket: undefined,
      hidesCancellation,
      timeoutMs: spec.grpcTimeoutMs,
      get ended() {
        return !hidesCancellation && hasGone();
      },
      answered: (response) => {
        const { regionError } = response as GetResponse;
        call.busy = regionError?.serverIsBusy;
        call.isStale = regionError?.staleCommand !== undefined;
        call.isServed = regionError === undefined && !hasGone();
        const isDropped = !hidesCancellation && hasGone() && call.ticket === undefined;
        assert(!isDropped, "a request whose caller has gone gets no answer");
        if (regionError) this.#noteError(call);
        if (regionError && hidesCancellation)
          this.timers.set(call.busy ? 1200 : 1 + this.latencyMs, repeat);
      },
      refused: () => undefined,
    });
  }

  #noteError(call: ModelCall): void {
    const nowMs = this.timers.nowMs();
    const isDue = nowMs >= call.sentMs + 250 && nowMs > this.#refusedAtMs;
    call.hadError = true;
    if (call.busy) this.#refusedAtMs = nowMs;
    else if (call.isStale && deadlineOf(call.spec) !== undefined)
      call.probe = isDue && call.repeats === 0 ? "due" : "needless";
  }

  burst(queue: AdmissionQueue, spec: CallSpec, count: number): ModelCall[] {
    return Array.from({ length: count }, () => this.send(queue, spec));
  }

  /** Sends `load` times the capacity, over the connections in turn. */
  offer(
    queues: readonly AdmissionQueue[],
    spec: CallSpec,
    load: number,
    forMs: number,
  ): ModelCall[] {
    const calls: ModelCall[] = [];
    const perMs = (load * this.capacity(spec)) / 1000;
    for (let ms = 1; ms <= forMs; ms++) {
      while (calls.length < ms * perMs)
        calls.push(this.send(queues[calls.length % queues.length]!, spec));
      this.run(1);
    }
    return calls;
  }

  run(ms: number): void {
    for (let i = 0; i < ms; i++) {
      this.timers.advance(1);
      const nowMs = this.timers.nowMs();
      if (!this.#isTurnDue || nowMs < this.busyUntilMs) continue;
      this.#isTurnDue = this.admission.turn();
      const all = this.#inbox.splice(0);
      const work = all.reduce((sum, one) => sum + one.work, 0);
      const tookMs = this.overheadMs + work / this.#workPerMs;
      this.busyUntilMs = nowMs + tookMs;
      if (all.length > 0)
        this.timers.set(tookMs + this.latencyMs, () => all.map(({ reply }) => reply()));
    }
  }

  ask(method: string, request: unknown, waiter: Waiter): Ticket {
    const ticket = Ticket(++this.starts);
    Object.assign(waiter.call!, { ticket, request, startedMs: this.timers.nowMs() });
    const response = { pairs: PAIRS.slice(0, method === "KvScan" ? this.scannedKeys : 1) };
    const reply = (): void => waiter.answered(response);
    this.#inbox.push({ work: this.#workOf(method, request), reply });
    this.#isTurnDue = true;
    return ticket;
  }

  #requestOf({ method, fields, context, timeoutMs = 0, signalMs, hiddenMs }: CallSpec): {
    context: Context;
  } {
    const startTs = BigInt(this.calls.length);
    const signalAgeMs = signalMs === undefined ? 0 : 1;
    return TIKV_SERVICE.methods[method].request.make({
      context: Context.make({
        maxExecutionDurationMs: hiddenMs ? 30_000 : timeoutMs,
        signalAgeMs,
        ...context,
      }),
      version: startTs,
      startVersion: startTs,
      mutations: mutations(1),
      limit: 200,
      ...fields,
    }) as { context: Context };
  }

  #workOf(method: string, request: unknown): number {
    if (method === "KvScan") return readWork(1, this.scannedKeys, 0);
    return STORE_METHODS.get(method)?.cost(request)?.work ?? 1;
  }
}

export const served = (calls: readonly ModelCall[]): number =>
  calls.filter((call) => call.isServed).length;

const deadlineOf = (spec: CallSpec): number | undefined =>
  spec.hiddenMs ?? spec.signalMs ?? spec.timeoutMs ?? spec.grpcTimeoutMs;
