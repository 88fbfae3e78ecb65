/** A store's admission before a model of its thread, in virtual time. */
import { Key } from "../../../engine/base/bytes.ts";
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
import { ManualTimers } from "./fakes.ts";

const KEY = Key("k");
const PAIRS = Array<KvPair>(1000).fill(KvPair.make());
export const mutations = (count: number): Mutation[] =>
  Array<Mutation>(count).fill(Mutation.make({ key: KEY }));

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
}

export interface ModelCall {
  readonly sentMs: number;
  readonly leavesMs: number;
  startedMs?: number;
  /** Its position among all started calls, and its request as the store got it. */
  ticket?: Ticket;
  request?: unknown;
  busy?: ServerIsBusy | undefined;
  /** The gRPC status of a call without a response. */
  status?: number;
  isStale?: boolean;
  repeats: number;
  isServed: boolean;
}

export class ModelStore {
  readonly timers: ManualTimers = new ManualTimers();
  readonly admission: Admission;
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
  readonly #replies: { readonly atMs: number; readonly reply: () => void }[] = [];
  #isTurnDue = false;
  #tickets = 0;
  #startTs = 0n;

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
    const { hiddenMs, signalMs, timeoutMs, grpcTimeoutMs } = spec;
    const leavesMs = sentMs + (hiddenMs ?? signalMs ?? timeoutMs ?? grpcTimeoutMs ?? Infinity);
    const call: ModelCall = { sentMs, leavesMs, repeats: 0, isServed: false };
    this.#attempt(queue, spec, call, this.#requestOf(spec) as { context: Context });
    return call;
  }

  #attempt(
    queue: AdmissionQueue,
    spec: CallSpec,
    call: ModelCall,
    request: { context: Context },
  ): void {
    const hidesCancellation = spec.hiddenMs !== undefined;
    const hasGone = () => this.timers.nowMs() >= call.leavesMs;
    const repeat = () => {
      if (hasGone()) return;
      call.repeats += 1;
      this.#attempt(queue, spec, call, {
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
        if (regionError && hidesCancellation)
          this.timers.set(call.busy ? 1200 : 1 + this.latencyMs, repeat);
      },
      refused: (code) => void (call.status = code),
    });
  }

  burst(queue: AdmissionQueue, spec: CallSpec, count: number): ModelCall[] {
    return Array.from({ length: count }, () => this.send(queue, spec));
  }

  /** Sends `load` times the capacity, over the connections in turn. */
  offer(queues: AdmissionQueue[], spec: CallSpec, load: number, forMs: number): ModelCall[] {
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
      while ((this.#replies[0]?.atMs ?? Infinity) <= nowMs) this.#replies.shift()!.reply();
      if (!this.#isTurnDue || nowMs < this.busyUntilMs) continue;
      this.#isTurnDue = this.admission.turn();
      const work = this.#inbox.reduce((sum, one) => sum + one.work, 0);
      this.busyUntilMs = nowMs + this.overheadMs + work / this.#workPerMs;
      for (const { reply } of this.#inbox.splice(0))
        this.#replies.push({ atMs: this.busyUntilMs + this.latencyMs, reply });
    }
  }

  ask(method: string, request: unknown, waiter: Waiter): Ticket {
    const ticket = Ticket(++this.#tickets);
    Object.assign(waiter.call!, { ticket, request, startedMs: this.timers.nowMs() });
    const response = method === "KvScan" ? { pairs: PAIRS.slice(0, this.scannedKeys) } : {};
    const reply = (): void => waiter.answered(response);
    this.#inbox.push({ work: this.#workOf(method, request), reply });
    this.#isTurnDue = true;
    return ticket;
  }

  #requestOf({ method, fields, context, timeoutMs = 0, signalMs, hiddenMs }: CallSpec): unknown {
    const startTs = ++this.#startTs;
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
      primaryLock: KEY,
      limit: 200,
      ...fields,
    });
  }

  #workOf(method: string, request: unknown): number {
    if (method === "KvScan") return readWork(1, this.scannedKeys, 0);
    return STORE_METHODS.get(method)?.cost(request)?.work ?? 0;
  }
}

export const served = (calls: readonly ModelCall[]): number =>
  calls.filter((call) => call.isServed).length;
