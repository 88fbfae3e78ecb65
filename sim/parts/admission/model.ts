/** A store's admission before a model of its thread, in steps of a millisecond. */
import { assert } from "../../../engine/base/assert.ts";
import { Ticket } from "../../../engine/base/ids.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { STORE_METHODS } from "../../../engine/protocol/store-methods.ts";
import { readWork } from "../../../engine/protocol/work.ts";
import { Admission } from "../../../engine/service/admission/admission.ts";
import type { AdmissionQueue } from "../../../engine/service/admission/queue.ts";
import type { Timers, Waiter } from "../../../engine/service/ports.ts";
import type { AdmissionConfig } from "../../../engine/store/types.ts";
import { storeCall } from "../../workloads/protocol/store-round.ts";

const WORK_PER_MS = 20;
const FIELDS = { mutations: [kv.Mutation.make()], limit: 200 };

/** The caller leaves after `ms`. With a hidden deadline it repeats its call, as client-go does. */
export interface Spec {
  readonly method: TikvCall["method"];
  readonly fields?: object;
  readonly deadline?: "signal" | "timeout" | "grpc-timeout" | "hidden";
  readonly ms?: number;
}

export interface Call extends Spec {
  readonly queue: AdmissionQueue;
  readonly sentMs: number;
  start?: { readonly ticket: number; readonly atMs: number; readonly request: unknown };
  error?: kv.GetResponse["regionError"];
  isServed?: boolean;
  /**
   * Set if the call had to show that its caller still waits. Only a first attempt outside an
   * overload may have to.
   */
  probe?: "due" | "needless";
}

export class ModelStore {
  readonly admission: Admission;
  readonly config: AdmissionConfig;
  readonly calls: Call[] = [];
  readonly timers: Set<{ readonly atMs: number; readonly run: () => void }> = new Set();
  readonly clock: Timers = {
    nowMs: () => this.nowMs,
    set: (ms, run) => this.#later(ms, run),
    clear: (timer: never) => void this.timers.delete(timer),
  };
  starts = 0;
  nowMs = 0;
  busyUntilMs = 0;
  latencyMs = 0;
  scannedKeys = 64;
  reads = { small: 0, large: 0 };
  readonly #inbox: { readonly work: number; readonly reply: () => void }[] = [];
  #isTurnDue = false;
  #refusedAtMs = -1;

  constructor(config: AdmissionConfig) {
    this.config = config;
    this.admission = new Admission({
      timers: this.clock,
      config,
      memoryBytes: 0,
      storeId: () => 1,
      unfinishedReads: () => this.reads,
      wake: () => void (this.#isTurnDue = true),
      releaseWrites: () => undefined,
    });
  }

  /** The calls that it can serve in a second. */
  capacity({ method, fields }: Spec): number {
    const { request } = storeCall(method, { ...FIELDS, ...fields });
    return (1000 * WORK_PER_MS) / this.#workOf(method, request);
  }

  send(queue: AdmissionQueue, spec: Spec): Call {
    const call: Call = { ...spec, queue, sentMs: this.nowMs };
    const { method, deadline, ms = Infinity } = spec;
    const version = BigInt(this.calls.push(call));
    const hides = deadline === "hidden";
    const hasLeft = (): boolean => this.nowMs >= call.sentMs + ms;
    const attempt = (isRetryRequest: boolean): void => {
      const maxExecutionDurationMs = hides ? 30_000 : deadline === "timeout" ? ms : 0;
      const signalAgeMs = Number(deadline === "signal");
      const fields = { ...FIELDS, version, startVersion: version, ...spec.fields };
      const context = { maxExecutionDurationMs, signalAgeMs, isRetryRequest };
      queue.admit(method, storeCall(method, fields, context).request, {
        call,
        ticket: undefined,
        hidesCancellation: hides,
        timeoutMs: deadline === "grpc-timeout" ? ms : undefined,
        get ended() {
          return !hides && hasLeft();
        },
        answered: (response) => {
          const { regionError: error } = response as kv.GetResponse;
          Object.assign(call, error ? { error } : { isServed: !hasLeft() });
          assert(hides || !hasLeft() || !!call.start, "a request whose caller has gone is dropped");
          const isDue = this.nowMs >= call.sentMs + 250 && this.nowMs > this.#refusedAtMs;
          if (error?.serverIsBusy) this.#refusedAtMs = this.nowMs;
          else if (error?.staleCommand && deadline)
            call.probe = isDue && !isRetryRequest ? "due" : "needless";
          const pauseMs = error?.serverIsBusy ? 1200 : 1;
          if (error && hides) this.#later(pauseMs, () => hasLeft() || attempt(true));
        },
        refused: () => undefined,
      });
    };
    attempt(false);
    return call;
  }

  burst(queue: AdmissionQueue, spec: Spec, count: number): Call[] {
    return Array.from({ length: count }, () => this.send(queue, spec));
  }

  /** Sends `load` times the capacity, over the connections in turn. */
  offer(queues: readonly AdmissionQueue[], spec: Spec, load: number, forMs: number): Call[] {
    const calls: Call[] = [];
    const perMs = (load * this.capacity(spec)) / 1000;
    for (let ms = 1; ms <= forMs; ms++, this.run(1))
      while (calls.length < ms * perMs)
        calls.push(this.send(queues[calls.length % queues.length]!, spec));
    return calls;
  }

  run(ms: number): void {
    for (let i = 0; i < ms; i++) {
      this.nowMs += 1;
      for (const one of this.timers)
        if (one.atMs <= this.nowMs && this.timers.delete(one)) one.run();
      if (!this.#isTurnDue || this.nowMs < this.busyUntilMs) continue;
      this.#isTurnDue = this.admission.turn();
      const all = this.#inbox.splice(0);
      const tookMs = all.reduce((sum, { work }) => sum + work, 0) / WORK_PER_MS;
      this.busyUntilMs = this.nowMs + tookMs;
      if (tookMs > 0) this.#later(tookMs + this.latencyMs, () => all.map(({ reply }) => reply()));
    }
  }

  ask(method: string, request: unknown, waiter: Waiter): Ticket {
    (waiter.call as Call).start = { ticket: ++this.starts, atMs: this.nowMs, request };
    const pairs = Array<kv.KvPair>(method === "KvScan" ? this.scannedKeys : 1).fill(
      kv.KvPair.make(),
    );
    this.#inbox.push({
      work: this.#workOf(method, request),
      reply: () => waiter.answered({ pairs }),
    });
    this.#isTurnDue = true;
    return Ticket(this.starts);
  }

  #later(ms: number, run: () => void): object {
    const timer = { atMs: this.nowMs + ms, run };
    this.timers.add(timer);
    return timer;
  }

  #workOf(method: string, request: unknown): number {
    if (method === "KvScan") return readWork(1, this.scannedKeys, 0);
    return STORE_METHODS.get(method)!.cost(request)?.work ?? 1;
  }
}
