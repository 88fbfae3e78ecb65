/** Sees every call that passes a relay, names it, and starts the fault that is drawn for it. */
import { createHash } from "node:crypto";
import { inRange } from "../../engine/base/bytes.ts";
import { printable } from "../../runtime/printable.ts";
import { RECOVERY } from "../../sim/frontends/simulation/calls/rates.ts";
import {
  describeRequest,
  maskedSiteOf,
  type Request,
  requestOf,
  type ResponseFields,
  siteOf,
} from "../../sim/frontends/simulation/calls/requests.ts";
import type { Cluster } from "../cluster/cluster.ts";
import { type Exchange, type Intercept, LOST, type Outcome } from "../relay/exchange.ts";
import type { Act, Action, Cut } from "./action.ts";
import * as calls from "./call-faults.ts";
import type { Fault, Target } from "./choices.ts";
import type { Draw } from "./draws.ts";
import { FaultTime } from "./fault-time.ts";
import type { Kind } from "./kinds.ts";
import { nodeFault } from "./node-faults.ts";
import * as regions from "./region-faults.ts";
import { remember, type Transaction, Transactions } from "./transactions.ts";

/** A fault that has acted. */
export interface Acted {
  readonly fault: Fault;
  readonly atMs: number;
  readonly request: string;
  readonly txn: Transaction | undefined;
  readonly effect: () => string;
}

/** Of the faults that have the same resource, one acts at a time. */
type Resource = "hold" | "cluster" | undefined;

const ACTS: Readonly<Record<Kind, readonly [Act, Resource?]>> = {
  "lost-answer": [calls.lostAnswer],
  "lost-request": [calls.lostRequest],
  "late-commit": [calls.late],
  "cut-off": [calls.lostAnswer],
  "failed-read": [calls.lostRequest],
  "repeated-write": [calls.repeatedWrite],
  "late-write": [calls.late],
  "partial-batch": [calls.partialBatch, "cluster"],
  hold: [calls.hold, "hold"],
  rollback: [calls.rollback],
  "lost-lock": [calls.lostLock],
  busy: [calls.busy],
  split: [regions.split, "cluster"],
  merge: [regions.merge, "cluster"],
  move: [regions.move, "cluster"],
  "new-leader": [regions.newLeader, "cluster"],
  "new-pd-leader": [regions.newPdLeader, "cluster"],
  "store-kill": [nodeFault, "cluster"],
  "store-restart": [nodeFault, "cluster"],
  "store-pause": [nodeFault, "cluster"],
  "pd-kill": [nodeFault, "cluster"],
  "pd-restart": [nodeFault, "cluster"],
  "pd-pause": [nodeFault, "cluster"],
  blackout: [nodeFault, "cluster"],
};

/** The bound of each table of requests. */
const MAX_ENTRIES = 4096;
/** A request that is no target, but that a cut may fail, such as a heartbeat. */
const OTHER: Request = { kind: "status check", keys: [], tables: [] };

interface Waiter {
  readonly target: Target;
  readonly variant: Fault["variant"];
  readonly end: (other?: Target) => Promise<unknown>;
}

export class Injector {
  readonly transactions: Transactions = new Transactions();
  time: FaultTime = new FaultTime();
  /** The program's requests, without repeats. */
  requests = 0;
  readonly #cluster: Cluster;
  readonly #onActed: (acted: Acted) => void;
  #draw: Draw | undefined;
  #count = 0;
  #hasTransactions = false;
  #cuts: Cut[] = [];
  readonly #waiters = new Set<Waiter>();
  readonly #work = new Set<Promise<unknown>>();
  readonly #users = new Map<Resource, number>();
  /** By identity, the holds in progress. A repeat must not overtake its request. */
  readonly #held = new Map<string, Promise<unknown>>();
  readonly #seen = new Map<string, true>();
  readonly #numbers = new Map<string, number>();
  /** By key, the faults since it was written. By site, the holds that no write has overtaken. */
  readonly #byKey = new Map<string, number>();
  readonly #idleHolds = new Map<string, number>();
  /** The faults from which the program has not recovered, and its requests since the last. */
  #recent = { faults: 0, requests: 0 };
  #writes = 0;

  constructor(cluster: Cluster, onActed: (acted: Acted) => void) {
    this.#cluster = cluster;
    this.#onActed = onActed;
  }

  start(draw: Draw): void {
    this.time = new FaultTime();
    this.#draw = draw;
  }

  /** Ends all faults: late writes arrive, and nodes run again. */
  async heal(): Promise<void> {
    this.#draw = undefined;
    this.#cuts = [];
    for (const { end } of this.#waiters) void end();
    while (this.#work.size > 0) await Promise.all(this.#work);
  }

  readonly intercept: Intercept = (exchange) => {
    this.#hasTransactions ||= exchange.call.method === "KvPrewrite";
    if (this.#draw === undefined) return exchange.forward();
    return this.#handle(this.#targetOf(exchange)).catch((error: unknown) => this.#fail(error));
  };

  #targetOf(exchange: Exchange): Target {
    const { call } = exchange;
    const request = requestOf(call) ?? OTHER;
    const txn = this.transactions.of(call);
    const { kind, keys, checksum } = request;
    const text = `${call.method} ${txn?.startTs} ${checksum} ${keys.join()}`;
    const identity = text.length > 200 ? createHash("sha256").update(text).digest("base64") : text;
    const commits =
      txn?.commitsByPrewrite === true
        ? kind === "prewrite"
        : kind === "commit" && txn?.primary !== undefined && keys.includes(txn.primary);
    return { exchange, request, txn, identity, commits };
  }

  async #handle(target: Target): Promise<Outcome> {
    const { txn, identity, request, commits } = target;
    if (this.#cuts.length > 0) {
      this.#cuts = this.#cuts.filter(({ untilMs }) => untilMs > this.time.elapsedMs);
      const cut = this.#cuts.find(({ matches }) => matches(target));
      // Clients wait for up to 2 s between their repeats.
      if (cut !== undefined) this.time.extend(2000);
      if (cut !== undefined) return calls.refuse(cut, target);
    }
    const held = txn && this.#held.get(identity);
    if (held !== undefined) await held;
    // No result depends on the commit of a secondary key.
    const isTarget = request.kind !== "status check" && (request.kind !== "commit" || commits);
    const fault = isTarget && !this.#seen.has(identity) ? this.#faultAt(target) : undefined;
    const outcome = await (fault ? this.#act(fault, target) : this.#send(target, "forward"));
    if (commits && outcome.ok && (outcome.response as ResponseFields).regionError === undefined)
      txn!.isAnswered = true;
    if (fault !== undefined || !isTarget || !calls.isSuccess(outcome)) return outcome;
    const hasWritten = commits || request.kind === "write";
    if (hasWritten) this.#byKey.delete(seriesOf(target));
    if (hasWritten || ++this.#recent.requests === RECOVERY) this.#recent.faults = 0;
    return outcome;
  }

  #faultAt(target: Target): Fault | undefined {
    const { request, txn, identity } = target;
    this.requests += 1;
    // The repeat of a raw request cannot be told from a new one.
    if (txn !== undefined) remember(this.#seen, identity, true, MAX_ENTRIES);
    const named = maskedSiteOf(request) ?? siteOf(request);
    const site =
      this.#numbers.has(named) || this.#numbers.size < MAX_ENTRIES ? named : request.kind;
    const number = (this.#numbers.get(site) ?? 0) + 1;
    this.#numbers.set(site, number);
    return this.#draw?.({
      site,
      number,
      target,
      time: this.time,
      count: this.#count,
      earlier: (kind) =>
        kind === "hold"
          ? (this.#idleHolds.get(site) ?? 0)
          : Math.max(this.#recent.faults, this.#byKey.get(seriesOf(target)) ?? 0),
      allows: (kind) => ACTS[kind][1] === undefined || !this.#users.get(ACTS[kind][1]),
    });
  }

  async #act(fault: Fault, target: Target): Promise<Outcome> {
    const { kind, site, seconds } = fault;
    const { time } = this;
    const [act, resource] = ACTS[kind];
    const writes = this.#writes;
    const acting = act({
      fault,
      target,
      time,
      cluster: this.#cluster,
      hasTransactions: this.#hasTransactions,
      forward: () => this.#send(target, "forward"),
      deliver: () => this.#send(target, "deliver"),
      cut: (matches) => {
        const cut = {
          matches,
          untilMs: time.elapsedMs + seconds * 1000,
          broken: new Set<string>(),
          failures: 0,
        };
        this.#cuts.push(cut);
        return cut;
      },
      wait: (next) => this.#wait(fault, target, next),
      background: (work) => this.#track(work, resource),
      record: (effect) => this.#record(fault, target, effect),
    } satisfies Action);
    this.#track(acting, resource);
    if (kind !== "hold") return acting;
    this.#held.set(target.identity, acting);
    const outcome = await acting;
    this.#held.delete(target.identity);
    const own = Number(target.request.kind === "write" || target.commits);
    const idle = this.#writes - writes > own ? 0 : (this.#idleHolds.get(site) ?? 0) + 1;
    remember(this.#idleHolds, site, idle, MAX_ENTRIES);
    return outcome;
  }

  #record(fault: Fault, target: Target, effect: () => string): void {
    const { request, txn } = target;
    this.#count += 1;
    if (!/hold|split|merge|move|leader/.test(fault.kind)) {
      const series = seriesOf(target);
      remember(this.#byKey, series, (this.#byKey.get(series) ?? 0) + 1, MAX_ENTRIES);
      this.#recent = { faults: this.#recent.faults + 1, requests: 0 };
    }
    const keys =
      request.kind === "commit" && txn!.writes.size > 0 ? [...txn!.writes] : request.keys;
    const text = (txn ? `${txn.name}'s ` : "") + printable(describeRequest({ ...request, keys }));
    this.#onActed({ fault, atMs: this.time.elapsedMs, request: text.slice(0, 400), txn, effect });
  }

  async #send(target: Target, how: "forward" | "deliver"): Promise<Outcome> {
    const { exchange, request, txn, commits } = target;
    const outcome = await (how === "forward" ? exchange.forward() : exchange.send(exchange.call));
    if (!outcome.ok || !calls.isSuccess(outcome)) return outcome;
    if (txn !== undefined)
      this.transactions.noteSuccess(txn, exchange.call, request, outcome.response);
    const hasWritten = commits || request.kind === "write";
    if (hasWritten) this.#writes += 1;
    for (const waiter of this.#waiters)
      if (ends(waiter, target, hasWritten)) await waiter.end(target);
    return outcome;
  }

  #wait<T>(
    { seconds, variant }: Fault,
    target: Target,
    next: (other: Target | undefined) => T | Promise<T>,
  ): Promise<T> {
    return new Promise((resolve) => {
      const end = (other?: Target): Promise<unknown> => {
        clearTimeout(timer);
        this.#waiters.delete(waiter);
        const result = Promise.resolve(other).then(next);
        resolve(result);
        return result.catch(() => undefined);
      };
      const waiter = { target, variant, end };
      const timer = setTimeout(() => void end(), this.#draw === undefined ? 0 : seconds * 1000);
      this.#waiters.add(waiter);
    });
  }

  #track(work: Promise<unknown>, resource: Resource): void {
    const use = (change: number): unknown =>
      this.#users.set(resource, (this.#users.get(resource) ?? 0) + change);
    use(1);
    const tracked = work
      .catch((error: unknown) => this.#fail(error))
      .finally(() => {
        use(-1);
        this.#work.delete(tracked);
      });
    this.#work.add(tracked);
  }

  #fail(error: unknown): Outcome {
    this.#cluster.problem ??= `a fault could not be carried out: ${String(error)}`;
    return LOST;
  }
}

/** Equal for a program's retries of a write. */
const seriesOf = ({ txn, request }: Target): string => txn?.primary ?? request.keys[0] ?? "";

/** Whether `other`, which the store has carried out, ends the wait. */
function ends({ target, variant }: Waiter, other: Target, hasWritten: boolean): boolean {
  const isOwn = other.identity === target.identity || (other.txn && other.txn === target.txn);
  if (
    isOwn === true ||
    !(hasWritten || (variant === "access" && /read|scan/.test(other.request.kind)))
  )
    return false;
  if (variant !== "key" && variant !== "access") return variant === "write";
  const keysOf = ({ txn, request }: Target): readonly Request["keys"][number][] => [
    ...request.keys,
    ...(txn?.writes ?? []),
  ];
  const covers = (one: Target, another: Target): boolean => {
    const { range } = one.request;
    const own = new Set(keysOf(one));
    return keysOf(another).some(
      (key) => own.has(key) || (range && inRange(key, range.start, range.end)),
    );
  };
  return covers(target, other) || covers(other, target);
}
