/** Sees every call that passes a relay, names it, and starts the fault that is drawn for it. */
import { createHash } from "node:crypto";
import { RECOVERY } from "../../sim/frontends/simulation/calls/rates.ts";
import * as requests from "../../sim/frontends/simulation/calls/requests.ts";
import type { Cluster } from "../cluster/cluster.ts";
import { type Exchange, type Intercept, isSuccess, LOST, type Outcome } from "../relay/exchange.ts";
import type { Act, Action, Cut } from "./action.ts";
import * as calls from "./call-faults.ts";
import type { Fault, Target } from "./choices.ts";
import type { Draw } from "./draws.ts";
import { FaultTime } from "./fault-time.ts";
import type { Kind } from "./kinds.ts";
import { nodeFault } from "./node-faults.ts";
import * as regions from "./region-faults.ts";
import { describeTarget, fateOf } from "./text.ts";
import { remember, type Transaction, Transactions } from "./transactions.ts";
import { Waits } from "./waits.ts";

/** A fault that has acted. */
export interface Acted {
  readonly fault: Fault;
  readonly atMs: number;
  readonly request: string;
  readonly txn: Transaction | undefined;
  readonly commits: boolean;
  readonly effect: () => string;
}

/** The other kinds stop nodes. */
const ACTS: Readonly<Partial<Record<Kind, Act>>> = {
  "lost-answer": calls.lostAnswer,
  "lost-request": calls.lostRequest,
  "late-commit": calls.late,
  "cut-off": calls.lostAnswer,
  "failed-read": calls.lostRequest,
  "repeated-write": calls.repeatedWrite,
  "late-write": calls.late,
  "partial-batch": calls.partialBatch,
  hold: calls.hold,
  rollback: calls.rollback,
  "lost-lock": calls.lostLock,
  busy: calls.busy,
  split: regions.split,
  merge: regions.merge,
  move: regions.move,
  "new-leader": regions.newLeader,
  "new-pd-leader": regions.newPdLeader,
};

const CHANGES_REGION = /split|merge|move|leader/;
/** One request is held at a time, and one fault changes the cluster. */
const resourceOf = (kind: Kind): string | undefined =>
  kind === "hold" ? kind : !(kind in ACTS) || CHANGES_REGION.test(kind) ? "cluster" : undefined;

/** The bound of each table of requests. */
const MAX_ENTRIES = 4096;
/** A request that is no target, but that a cut may fail, such as a heartbeat. */
const OTHER: requests.Request = { kind: "status check", keys: [], tables: [] };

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
  readonly #waits = new Waits();
  /** The faults in progress, with their resources. */
  readonly #work = new Map<Promise<unknown>, string | undefined>();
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
    this.#waits.close();
    while (this.#work.size > 0) await Promise.all(this.#work.keys());
  }

  readonly intercept: Intercept = async (exchange) => {
    this.#hasTransactions ||= exchange.call.method === "KvPrewrite";
    if (this.#draw === undefined) return exchange.forward();
    const target = this.#targetOf(exchange);
    const txn = target.commits ? target.txn : undefined;
    const attempt = txn && ++txn.attempts;
    const outcome = await this.#handle(target).catch((error: unknown) => this.#fail(error));
    const isFinal = outcome.ok && !(outcome.response as requests.ResponseFields).regionError;
    // A delayed attempt may end after its repeat.
    if (txn && txn.attempts === attempt) txn.isAnswered = isFinal && exchange.isOpen();
    return outcome;
  };

  #targetOf(exchange: Exchange): Target {
    const { call } = exchange;
    const request = requests.requestOf(call) ?? OTHER;
    const txn = this.transactions.of(call);
    const { kind, keys, checksum } = request;
    const text = `${call.method} ${txn?.startTs} ${checksum} ${keys.join()}`;
    const identity = text.length > 200 ? createHash("sha256").update(text).digest("base64") : text;
    const isPrimary = kind === "commit" && keys.some((key) => key === txn?.primary);
    const commits = txn?.commitsByPrewrite === true ? kind === "prewrite" : isPrimary;
    return { exchange, request, txn, identity, commits };
  }

  async #handle(target: Target): Promise<Outcome> {
    const { txn, identity, request, commits } = target;
    this.#cuts = this.#cuts.filter(({ untilMs }) => untilMs > this.time.elapsedMs);
    const cut = this.#cuts.find(({ matches }) => matches(target));
    if (cut !== undefined) {
      // client-go waits for up to 2 s between its repeats, and cleans up in the background.
      if (!target.exchange.isBatched) this.time.extend(1000);
      else if (request !== OTHER) this.time.extend(2000);
      return calls.refuse(cut, target);
    }
    if (txn !== undefined && this.#held.has(identity)) await this.#held.get(identity);
    // No result depends on the commit of a secondary key.
    const isTarget = request.kind !== "status check" && (request.kind !== "commit" || commits);
    const fault = isTarget && !this.#seen.has(identity) ? this.#faultAt(target) : undefined;
    const outcome = await (fault ? this.#act(fault, target) : this.#send(target, "forward"));
    if (fault !== undefined || !isTarget || !isSuccess(outcome)) return outcome;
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
    const named = requests.maskedSiteOf(request) ?? requests.siteOf(request);
    const hasRoom = this.#numbers.has(named) || this.#numbers.size < MAX_ENTRIES;
    const site = hasRoom ? named : request.kind;
    const number = (this.#numbers.get(site) ?? 0) + 1;
    this.#numbers.set(site, number);
    const failures = Math.max(this.#recent.faults, this.#byKey.get(seriesOf(target)) ?? 0);
    const earlier = (kind: Kind): number =>
      kind === "hold" ? (this.#idleHolds.get(site) ?? 0) : failures;
    const used = new Set(this.#work.values());
    // A second hold adds no overlap, and may only make the transaction time out.
    if (txn?.wasHeld === true) used.add("hold");
    const allows = (kind: Kind): boolean => !used.has(resourceOf(kind) ?? "");
    const { time } = this;
    return this.#draw?.({ site, number, target, time, count: this.#count, earlier, allows });
  }

  async #act(fault: Fault, target: Target): Promise<Outcome> {
    const { kind, site, seconds } = fault;
    const writes = this.#writes;
    const atMs = this.time.elapsedMs;
    const action: Action = {
      fault,
      target,
      time: this.time,
      cluster: this.#cluster,
      hasTransactions: this.#hasTransactions,
      hasEnded: () => this.#draw === undefined,
      forward: () => this.#send(target, "forward"),
      deliver: () => this.#send(target, "deliver"),
      cut: (matches) => {
        const untilMs = this.time.elapsedMs + seconds * 1000;
        this.#cuts.push({ matches, untilMs, broken: new Set(), failures: 0 });
        return this.#cuts.at(-1)!;
      },
      wait: (next) => this.#waits.begin(fault, target, next),
      background: (work) => this.#track(work, kind),
      record: (effect) => this.#record(fault, target, atMs, effect),
    };
    const acting = Promise.resolve((ACTS[kind] ?? nodeFault)(action));
    this.#track(acting, kind);
    if (kind !== "hold") return acting;
    this.#held.set(target.identity, acting);
    const outcome = await acting;
    this.#held.delete(target.identity);
    const own = Number(target.request.kind === "write" || target.commits);
    const idle = this.#writes - writes > own ? 0 : (this.#idleHolds.get(site) ?? 0) + 1;
    remember(this.#idleHolds, site, idle, MAX_ENTRIES);
    return outcome;
  }

  #record(fault: Fault, target: Target, atMs: number, own: () => string): void {
    const { txn, commits } = target;
    this.#count += 1;
    if (txn !== undefined && fault.kind === "hold") txn.wasHeld = true;
    if (fault.kind !== "hold" && !CHANGES_REGION.test(fault.kind)) {
      const series = seriesOf(target);
      remember(this.#byKey, series, (this.#byKey.get(series) ?? 0) + 1, MAX_ENTRIES);
      this.#recent = { faults: this.#recent.faults + 1, requests: 0 };
    }
    const effect = (): string => {
      const text = own();
      if (!commits || (txn!.isAnswered === true && text !== "")) return text;
      return text === "" ? fateOf(txn!) : `${text}: ${fateOf(txn!)}`;
    };
    const request = describeTarget(target);
    this.#onActed({ fault, atMs, request, txn, commits, effect });
  }

  async #send(target: Target, how: "forward" | "deliver"): Promise<Outcome> {
    const { exchange, request, txn, commits } = target;
    const { call } = exchange;
    const outcome = await (how === "forward" ? exchange.forward() : exchange.send(call));
    if (!outcome.ok || !isSuccess(outcome)) return outcome;
    if (txn !== undefined) this.transactions.noteSuccess(txn, call, request, outcome.response);
    const hasWritten = commits || request.kind === "write";
    if (hasWritten) this.#writes += 1;
    await this.#waits.notify(target, hasWritten);
    return outcome;
  }

  #track(work: Promise<unknown>, kind: Kind): void {
    const tracked: Promise<unknown> = work
      .catch((error: unknown) => this.#fail(error))
      .finally(() => this.#work.delete(tracked));
    this.#work.set(tracked, resourceOf(kind));
  }

  #fail(error: unknown): Outcome {
    this.#cluster.problem ??= `a fault could not be carried out: ${String(error)}`;
    return LOST;
  }
}

/** Equal for a program's retries of a write. */
const seriesOf = ({ txn, request }: Target): string => txn?.primary ?? request.keys[0] ?? "";
