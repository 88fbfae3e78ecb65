/** A request from its arrival to its outcome. */
import type { Ticket } from "../../base/ids.ts";
import type { Cost } from "../../protocol/cost.ts";
import type { Context } from "../../protocol/gen/kvrpcpb.ts";
import type { Hold, Waiter } from "../ports.ts";
import { ENTRY_BYTES, type Flow } from "./flow.ts";

/** client-go states 20 s or more, whatever the deadline of its context is. */
const FIXED_TIMEOUT_MS = 20_000;
/** A signal that is older than this is no deadline of a single call. */
export const SHORT_DEADLINE_MS = 10_000;

export interface AdmittedWaiter extends Waiter {
  readonly call: object;
  /** True once the caller has gone. A waiting request is then dropped without an outcome. */
  readonly ended: boolean;
  /** Set if `ended` stays false when the caller goes, as in the batches of client-go. */
  readonly hidesCancellation?: boolean;
  /** The `grpc-timeout` of a unary call. */
  readonly timeoutMs?: number | undefined;
  /** The ticket of the latest attempt; undefined before the first. */
  ticket: Ticket | undefined;
  /** `bytes` is the reply's approximate size, if admission has measured it. */
  answered(response: unknown, bytes?: number): void;
}

/** The connection of an entry. */
export interface Owner {
  /** False while unsent replies fill all its room. */
  readonly isReading: boolean;
  /** Whether the connection has room for the reply. */
  hasRoomFor(entry: Entry): boolean;
  /** Passes the request to the server. */
  start(entry: Entry, request: unknown): void;
  answered(entry: Entry, response: unknown): void;
  /** The request no longer runs. */
  finished(entry: Entry): void;
}

export class Entry implements Waiter {
  readonly owner: Owner;
  readonly flow: Flow;
  readonly method: string;
  request: unknown;
  readonly context: Context | undefined;
  readonly waiter: AdmittedWaiter;
  readonly cost: Cost;
  /** Whether its reply can be far larger than the request. */
  readonly needsRoom: boolean;
  /** How long its caller waits, as that caller or the operator has stated. */
  timeoutMs: number;
  isWaiting = false;
  /** The request's position among all that have had to wait; 0 if it has not waited. */
  sequence = 0;
  queuedAtMs = 0;
  /** A higher rank starts first. */
  rank = 0;
  /** Whether the store has recently started another request of its transaction. */
  continues = false;
  /** The hash of its transaction, or else of its sequence, in [0, 1). Only an overload sets it. */
  hash: number | undefined = undefined;
  /** Whether it has waited behind a request of its own connection, or runs again. */
  followsOwn = false;
  /** The period of the reply gate in which it started. */
  period = 0;

  constructor(
    owner: Owner,
    flow: Flow,
    method: string,
    request: unknown,
    waiter: AdmittedWaiter,
    { cost, needsRoom }: Pick<Entry, "cost" | "needsRoom">,
  ) {
    this.owner = owner;
    this.flow = flow;
    this.method = method;
    this.request = request;
    this.context = (request as { readonly context?: Context }).context;
    this.waiter = waiter;
    const statedMs = this.context?.maxExecutionDurationMs || Infinity;
    this.timeoutMs = Math.min(statedMs, waiter.timeoutMs ?? Infinity);
    // client-go spreads its calls over several connections, so they have no order to keep.
    this.cost = cost.kind === "raw_write" && this.hidesDeadline ? { ...cost, kind: "write" } : cost;
    this.needsRoom = needsRoom;
  }

  get call(): object {
    return this.waiter.call;
  }

  get hold(): Hold | undefined {
    return this.waiter.hold;
  }

  /**
   * Whether a store that lacks memory refuses it. Small requests pass, and so do those that end a
   * transaction, which others wait for.
   */
  get addsMemory(): boolean {
    const { kind, bytes } = this.cost;
    return bytes >= ENTRY_BYTES && (kind !== "finish" || this.method === "KvPrewrite");
  }

  /** The work to expect now. */
  get work(): number {
    return this.cost.kind === "scan" ? this.flow.scanWork : this.cost.work;
  }

  /** Whether its caller may leave unnoticed, and long before the time that it has stated. */
  get hidesDeadline(): boolean {
    const statedMs = this.context?.maxExecutionDurationMs ?? 0;
    return this.waiter.hidesCancellation === true && statedMs >= FIXED_TIMEOUT_MS;
  }

  /** Whether it states only a `grpc-timeout`. Such clients repeat a request that has expired. */
  get timesOutInTransit(): boolean {
    return (this.waiter.timeoutMs ?? Infinity) < Infinity && !this.context?.maxExecutionDurationMs;
  }

  /** Whether its caller has a signal that may be a short deadline. */
  get hasNewSignal(): boolean {
    const ageMs = this.context?.signalAgeMs ?? 0;
    return ageMs > 0 && ageMs < SHORT_DEADLINE_MS;
  }

  get isRetry(): boolean {
    return this.context?.isRetryRequest === true;
  }

  answered(response: unknown): void {
    this.owner.answered(this, response);
  }

  refused(code: number, message: string): void {
    this.owner.finished(this);
    this.waiter.refused(code, message);
  }

  cancelled(): void {
    this.owner.finished(this);
    this.waiter.cancelled?.();
  }
}
