/**
 * Sees every call that passes a relay. A call takes these steps:
 *
 * 1. It is named (`traffic/targets.ts`), unless it is the client's own (`traffic/own-calls.ts`)
 *    or TiDB's (`tidb/housekeeping.ts`).
 * 2. If a cut matches it, it fails without reaching the store (`acts/cuts.ts`).
 * 3. If it is a new request of the program, a fault may be drawn for it (`draws.ts`).
 * 4. That fault acts (`acts/running.ts`), or the call is passed on.
 * 5. Its success ends the waits of the faults that wait for such a call (`acts/waits.ts`).
 */
import type { TikvCall } from "../../engine/protocol/services.ts";
import type { ResponseFields } from "../../sim/frontends/proptest/calls/requests.ts";
import type { Cluster } from "../cluster/cluster.ts";
import { type Intercept, isSuccess, LOST, type Outcome } from "../relay/exchange.ts";
import type { TablePage } from "../tidb/tables.ts";
import type { Action } from "./acts/action.ts";
import { Cut, Cuts } from "./acts/cuts.ts";
import { ExpiredLocks } from "./acts/expired-locks.ts";
import { Running } from "./acts/running.ts";
import { Waits } from "./acts/waits.ts";
import { CATALOG, type Kind } from "./catalog.ts";
import type { Fault } from "./choices.ts";
import type { Draw } from "./draws.ts";
import { FaultTime } from "./fault-time.ts";
import { describeEffect, describeTarget, namedKeys } from "./text.ts";
import type { Position, Target } from "./traffic/targets.ts";
import { Traffic } from "./traffic/traffic.ts";
import type { Transaction } from "./traffic/transactions.ts";

/** A fault that has acted. */
export interface Acted {
  readonly fault: Fault;
  readonly atMs: number;
  readonly request: string;
  /** The keys in `request`, as it spells them. */
  readonly keys: readonly string[];
  readonly txn: Transaction | undefined;
  readonly commits: boolean;
  readonly effect: () => string;
}

/** The calls with which a program's transaction can begin. */
const TRANSACTIONAL: readonly TikvCall["method"][] = [
  "KvGet",
  "KvBatchGet",
  "KvScan",
  "KvPrewrite",
  "KvPessimisticLock",
];

export class Injector {
  readonly traffic: Traffic = new Traffic(
    async (id) => (await this.#cluster.tidb?.page(`/db-table/${id}`)) as TablePage | undefined,
  );
  readonly time: FaultTime = new FaultTime();
  readonly #cluster: Cluster;
  readonly #onActed: (acted: Acted) => void;
  readonly #cuts = new Cuts();
  readonly #waits = new Waits();
  readonly #expiredLocks = new ExpiredLocks();
  readonly #running = new Running((error) => this.#fail(error));
  /** The requests with a deadline whose client has left before their answer. */
  readonly #abandoned = new WeakSet<Target>();
  /** Defined while the program runs. */
  #draw: Draw | undefined;

  constructor(cluster: Cluster, onActed: (acted: Acted) => void) {
    this.#cluster = cluster;
    this.#onActed = onActed;
  }

  start(draw: Draw): void {
    this.time.start();
    this.#draw = draw;
  }

  /** Ends all faults: late writes arrive, and nodes run again. */
  async heal(): Promise<void> {
    this.#draw = undefined;
    this.#waits.close();
    await this.#running.ended();
  }

  readonly intercept: Intercept = async (exchange) => {
    this.traffic.hasTransactions ||= TRANSACTIONAL.includes(exchange.call.method);
    const { ownCalls, housekeeping } = this.traffic;
    const isOwn = ownCalls.has(exchange) || housekeeping.has(exchange.call);
    if (isOwn || this.#draw === undefined) return exchange.forward();
    if (housekeeping.isSeen && (await housekeeping.isForSystemTables(exchange.call)))
      return exchange.forward();
    this.traffic.calls += 1;
    const startMs = this.time.elapsedMs;
    const target = this.traffic.targets.of(exchange);
    const txn = target.commits ? target.txn : undefined;
    const attempt = txn && ++txn.attempts;
    const outcome = await this.#handle(target).catch((error: unknown) => this.#fail(error));
    const isFinal = outcome.ok && !(outcome.response as ResponseFields).regionError;
    // A delayed attempt may end after its repeat.
    if (txn && txn.attempts === attempt) txn.isAnswered = isFinal && exchange.isOpen();
    if (!exchange.isOpen() && exchange.timeoutMs < Infinity) this.#abandoned.add(target);
    const nowMs = this.time.elapsedMs;
    this.traffic.defects.noteAnswer(target, outcome, nowMs - startMs);
    this.traffic.activity.note(target, outcome, nowMs);
    this.traffic.tallies.noteAnswer(target, isFinal && exchange.isOpen());
    return outcome;
  };

  async #handle(target: Target): Promise<Outcome> {
    const refusal = this.#cuts.refuse(target, this.time.elapsedMs);
    if (refusal !== undefined) return refusal;
    const hold = target.txn && this.#running.holdOf(target.identity);
    if (hold !== undefined) await hold;
    const position = this.traffic.begin(target);
    if (position === undefined) return this.#send(target, "forward");
    try {
      const fault = this.#faultAt(target, position);
      if (fault !== undefined) return await this.#act(fault, target, position);
      const outcome = await this.#send(target, "forward");
      if (isSuccess(outcome)) this.traffic.retries.noteSuccess(target);
      return outcome;
    } finally {
      this.traffic.overlaps.end(target);
    }
  }

  #faultAt(target: Target, position: Position): Fault | undefined {
    const { retries, overlaps } = this.traffic;
    // A second hold adds no overlap, and may only make the transaction time out.
    const allows = (kind: Kind): boolean =>
      this.#running.allows(kind) && !(kind === "hold" && target.txn?.wasHeld === true);
    const earlier = retries.faultsBefore(target);
    return this.#draw?.({ ...position, target, ownMs: this.time.ownMs, earlier, overlaps, allows });
  }

  async #act(fault: Fault, target: Target, position: Position): Promise<Outcome> {
    const atMs = this.time.elapsedMs;
    if (CATALOG[fault.kind].isHarmless !== true) this.traffic.targets.noteFailed(position);
    const isHold = fault.kind === "hold";
    const onHeld = isHold ? this.traffic.overlaps.measureHold(fault.variant) : undefined;
    const outcome = await this.#running.act(this.#actionOf(fault, target, atMs));
    onHeld?.(this.time.elapsedMs - atMs);
    return outcome;
  }

  #actionOf(fault: Fault, target: Target, atMs: number): Action {
    const onSeen = (isSeen: boolean): void => this.traffic.tallies.noteSeen(target, isSeen);
    return {
      fault,
      target,
      time: this.time,
      cluster: this.#cluster,
      hasTransactions: this.traffic.hasTransactions,
      hasEnded: () => this.#draw === undefined,
      forward: () => this.#send(target, "forward"),
      deliver: () => this.#send(target, "deliver"),
      cut: (options) => this.#cuts.add(new Cut({ ...options, onSeen }, this.time)),
      expireLocks: () => this.#expiredLocks.add(target.txn!.startTs),
      wait: (next) => this.#waits.begin(fault, target, next),
      background: (work) => void this.#running.track(work, fault.kind),
      record: (effect, { kind = fault.kind, isMissed = false } = {}) => {
        if (!isMissed) this.traffic.tallies.noteFault(target);
        this.#record({ ...fault, kind }, target, atMs, effect);
      },
      noteRawBorder: () => this.traffic.defects.noteRawBorder(),
      noteSeen: () => onSeen(true),
    };
  }

  #record(fault: Fault, target: Target, atMs: number, own: () => string): void {
    const { txn, commits } = target;
    if (txn !== undefined && fault.kind === "hold") txn.wasHeld = true;
    if (commits && CATALOG[fault.kind].isHarmless !== true) txn!.hasFaultAtCommit = true;
    if (CATALOG[fault.kind].isHarmless !== true) this.traffic.retries.noteFault(target);
    this.traffic.defects.noteFault(fault, target);
    const deadline = `; its client stopped waiting, with a deadline of ${Math.round(target.exchange.timeoutMs)} ms`;
    const effect = (): string =>
      describeEffect(target, own()) + (this.#abandoned.has(target) ? deadline : "");
    const [request, keys] = [describeTarget(target), namedKeys(target)];
    this.#onActed({ fault, atMs, request, keys, txn, commits, effect });
  }

  async #send(target: Target, how: "forward" | "deliver"): Promise<Outcome> {
    const { exchange, request, txn } = target;
    const { call } = exchange;
    const forward = how === "forward" ? exchange.forward : () => exchange.send(call);
    const outcome = await this.#expiredLocks.forward({ ...exchange, forward });
    if (!outcome.ok || !isSuccess(outcome)) return outcome;
    if (txn) this.traffic.transactions.noteSuccess(txn, call, request, outcome.response);
    await this.#waits.notify(target);
    return outcome;
  }

  #fail(error: unknown): Outcome {
    this.#cluster.problem ??= `a fault could not be carried out: ${String(error)}`;
    return LOST;
  }
}
