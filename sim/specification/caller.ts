/** Makes client calls, and checks the error and the duration of each against the manual. */
import { keyFromBytes } from "../../engine/base/bytes.ts";
import type { ClientError, FailureReason } from "../../client/core/errors.ts";
import type { Signal } from "../../client/core/ports.ts";
import type { TxnClient } from "../../client/core/txn/txn-client.ts";
import { type Defined, type Drawn, withoutUndefinedBounds } from "./arguments.ts";
import { type Arbitrary, oneof, record } from "./fast-check.ts";
import type { Causes, History, Span } from "./history.ts";

/** The requests to stores whose times a host knows. */
export type TimedRequest = "KVPessimisticRollback" | "RawCoprocessor";

/** The simulator or a real cluster: its clock, and what it knows about faults. */
export interface Host {
  /** True Unix time. */
  nowMs(): number;
  sleep(ms: number, signal: Signal | undefined): Promise<void>;
  controller(): { readonly signal: Signal; abort(): void };
  /** `thrown` is the exception that the problem is about. */
  fail(problem: string, thrown?: unknown): void;
  /** The longest time for which the caller's process may have been paused since `sinceMs`. */
  delayMs(sinceMs: number): number;
  /** The documented bound of a call that began then, if a quorum was healthy for that long. */
  boundMs(sinceMs: number): number | undefined;
  /** Versions below it need not be kept. */
  safePoint(): bigint;
  /** Whether no fault, split or GC can take a lock from its holder. */
  readonly isUndisturbed: boolean;
  /** Whether no fault, split or GC can have delayed a call that began then. */
  isQuietSince?(sinceMs: number): boolean;
  /** Starts recording possible causes of errors. Without it, faults may explain any of them. */
  causes?(): Causes;
  /** How many timestamps and results of stores the caller's process has received. */
  replies?(): number;
  /**
   * For how long since then the client has waited for PD, except for timestamps, or for a store's
   * `method`. That includes the longest backoff after each request that has failed.
   */
  waitedMs?(sinceMs: number, method?: TimedRequest): number;
  /** Counts a conflict, or another run of a transaction, whose cause was judged. */
  count?(what: "conflicts" | "retries"): void;
}

/**
 * The errors and the duration that the manual allows a method. A *stage* is a part of a call that
 * gets the whole `timeoutMs` anew, such as one page of a scan.
 */
export interface Rule {
  /** Allowed reasons. `timeout`, `cancelled` and `expired` need no entry, but a real cause. */
  readonly errors?: readonly (FailureReason | false)[];
  /** Judges an error further. */
  readonly onError?: (error: ClientError) => void;
  /** Whether it asks for a lock, which others may roll back if the reply is lost for long. */
  readonly takesLock?: boolean;
  /** The default of `timeoutMs`; 20,000 if undefined. */
  readonly defaultMs?: number;
  /** The most stages after its last `Lap`, or in all if it has none. Default: 1. */
  readonly stages?: number;
  /** The stages that need no reply. Default: 1. */
  readonly firstStages?: number;
  /** Beyond those, it has at most so many stages for each of the host's `replies`. */
  readonly stagesPerReply?: number;
  /** Whether a lost reply ends it at once, as `undetermined`. */
  readonly isSentOnce?: boolean;
  /** Whether its region may have forgotten a lost attempt, which ends it in the same way. */
  readonly mayBeForgotten?: () => boolean;
  /** How long it may go on after its timeout or signal, during faults. */
  readonly graceMs?: number;
  /** A lower bound of the timestamp at which it reads. */
  readonly readTs?: bigint | undefined;
  /** The signal of the `transaction` call that it is part of. */
  readonly outer?: Signal | undefined;
}

/**
 * Checks that the time since the previous lap, or since the call began, is at most `stages`
 * timeouts plus `pauseMs`. During faults `graceMs` is added. `Infinity` stages only restart the
 * measurement.
 */
export type Lap = (stages: number, graceMs?: number, pauseMs?: number) => void;

/** The stages that a caller cannot see, such as pages of empty regions, are fewer than this. */
export const UNSEEN_STAGES = 32;
/** Each page of a call needs a reply, which a rounded timer may allow just after its time. */
export const PAGED: Rule = { stages: UNSEEN_STAGES, stagesPerReply: 2 };

const DEFAULT_TIMEOUT_MS = 20_000;
/** Timers are rounded, and some clocks count whole milliseconds. */
const PRECISION_MS = 2;
export const ROUND_TRIPS_MS = 200;

/** A commit that has failed may need this long to learn its outcome. */
export const COMMIT_GRACE_MS = 5000;

export const isClientError = (error: unknown): error is ClientError =>
  error instanceof Error && error.name === "ClientError";

export const reasonOf = (error: unknown): FailureReason | undefined =>
  isClientError(error) ? error.reason : undefined;

/** Catches the errors that `Caller.call` has judged. */
export function ignore(error: unknown): undefined {
  if (!isClientError(error)) throw error;
  return undefined;
}

export const textOf = (bytes: Uint8Array): string => keyFromBytes(bytes);

export const describe = (method: string, ...args: readonly unknown[]): string =>
  `${method}(${JSON.stringify(args, readable).slice(1, -1)})`;

function readable(_name: string, value: unknown): unknown {
  if (value === Infinity) return "Infinity";
  const isLong = typeof value === "string" && value.length > 100;
  return isLong ? `${value.slice(0, 8)}... (${value.length} bytes)` : value;
}

/** Calls with their arguments chosen. `Target` is what they are made on. */
export type Step<Target = undefined> = (caller: Caller, target: Target) => Promise<unknown>;

export interface Generator<Target = undefined> {
  readonly weight: number;
  readonly arbitrary: Arbitrary<Step<Target>>;
}

export const generator = <Args, Target = undefined>(
  weight: number,
  args: { readonly [Name in keyof Args]: Arbitrary<Args[Name]> },
  run: (caller: Caller, args: Args, target: Target) => Promise<unknown>,
): Generator<Target> => ({
  weight,
  arbitrary: record(args).map((drawn) => (caller, target) => run(caller, drawn, target)),
});

export const anyOf = <Target>(
  table: Readonly<Record<string, Generator<Target>>>,
): Arbitrary<Step<Target>> => oneof(...Object.values(table));

/** One client, which any number of steps may use at once. */
export class Caller {
  readonly name: string;
  readonly client: TxnClient;
  readonly host: Host;
  readonly history: History;
  /** An error of a transaction's body is judged once. */
  readonly #judged = new WeakSet<ClientError>();
  #lastId = 0;

  constructor(name: string, client: TxnClient, host: Host, history: History) {
    this.name = name;
    this.client = client;
    this.host = host;
    this.history = history;
  }

  /** Unique in the run. */
  nextId(): string {
    return `${this.name}.${(this.#lastId += 1)}`;
  }

  open(): Span {
    const start = this.history.entries.length;
    const startMs = this.host.nowMs();
    return { start, startMs, end: Infinity, endMs: Infinity };
  }

  close(span: Span): Span {
    span.end = this.history.entries.length;
    span.endMs = this.host.nowMs();
    return span;
  }

  /** Records a timestamp that was requested during `span`. */
  stamp(what: string, ts: bigint, span: Span): void {
    this.history.add({ type: "timestamp", what, ts, span: this.close(span) });
  }

  expect(holds: boolean, what: string, problem: string): void {
    if (!holds) this.host.fail(`${what} ${problem}`);
  }

  expectWithin(what: string, sinceMs: number, limitMs: number, slackMs: number = 0): void {
    const { host } = this;
    const ms = host.nowMs() - sinceMs;
    if (ms > limitMs + slackMs + PRECISION_MS + host.delayMs(sinceMs))
      host.fail(`${what} takes ${Math.round(ms)} ms, and may take ${Math.round(limitMs)}`);
  }

  /**
   * Runs one call and checks it against `rule`. `drawn.signal` is the delay after which the call is
   * aborted; a negative one aborts it before it starts. Rejects as `run` does.
   */
  async call<Options extends Drawn<{ timeoutMs: number; signal: Signal }>, T>(
    what: string,
    drawn: Options,
    rule: Rule,
    run: (
      given: Defined<Omit<Options, "signal">> & { signal: Signal | undefined },
      lap: Lap,
    ) => Promise<T>,
  ): Promise<T> {
    const { host } = this;
    const { signal: abortMs, timeoutMs } = drawn;
    const controller = abortMs === undefined ? undefined : host.controller();
    if (abortMs !== undefined && abortMs < 0) controller?.abort();
    else if (abortMs !== undefined)
      void host.sleep(abortMs, undefined).then(() => controller?.abort());
    const startMs = host.nowMs();
    const readTs = rule.readTs ?? this.history.latest;
    const allowedMs = timeoutMs ?? rule.defaultMs ?? DEFAULT_TIMEOUT_MS;
    const checkDuration = (sinceMs: number, limitMs: number, graceMs = 0): void => {
      const isQuiet = host.isUndisturbed || host.isQuietSince?.(startMs) === true;
      const slackMs = Math.min(graceMs, isQuiet ? ROUND_TRIPS_MS : Infinity);
      this.expectWithin(what, sinceMs, limitMs, slackMs);
    };
    let lapMs = startMs;
    let replies = host.replies?.() ?? 0;
    const lap: Lap = (stages, graceMs, pauseMs = 0) => {
      if (rule.stagesPerReply !== undefined && host.replies !== undefined) {
        const laterStages = rule.stagesPerReply * (host.replies() - replies);
        if (stages < Infinity) stages = Math.min(stages, (rule.firstStages ?? 1) + laterStages);
        replies = host.replies();
      }
      checkDuration(lapMs, stages * allowedMs + pauseMs, graceMs);
      lapMs = host.nowMs();
    };
    try {
      return await run(
        { ...withoutUndefinedBounds<Omit<Options, "signal">>(drawn), signal: controller?.signal },
        lap,
      );
    } catch (error) {
      if (!isClientError(error)) host.fail(`${what} throws ${String(error)}`, error);
      else if (!this.#judged.has(error)) {
        this.#judged.add(error);
        const ms = host.nowMs() - startMs;
        const isAllowed = this.#allows(rule, error, {
          timeout: ms + PRECISION_MS >= allowedMs,
          cancelled: controller?.signal.aborted === true || rule.outer?.aborted === true,
          expired: host.safePoint() > readTs,
        });
        const problem = `fails after ${Math.round(ms)} ms with ${error.reason}: ${error.message}`;
        this.expect(isAllowed, what, problem);
        rule.onError?.(error);
      }
      throw error;
    } finally {
      lap(rule.stages ?? 1, rule.graceMs);
      if (abortMs !== undefined) checkDuration(startMs, Math.max(0, abortMs), rule.graceMs);
    }
  }

  /** `observed` says for which reasons the call has had a real cause. */
  #allows(
    rule: Rule,
    error: ClientError,
    observed: Partial<Record<FailureReason, boolean>>,
  ): boolean {
    const { host } = this;
    const causes: Partial<Record<FailureReason, boolean>> = {
      ...observed,
      refused: this.history.hasFlashback && error.message.includes("in flashback progress"),
    };
    const isRolledBack =
      rule.takesLock === true &&
      !host.isUndisturbed &&
      error.reason === "conflict" &&
      error.message.startsWith("PessimisticLockRolledBack");
    const isListed = isRolledBack || rule.errors?.includes(error.reason) === true;
    if (error.reason !== "undetermined") return isListed || causes[error.reason] === true;
    // A call that may be repeated stays undetermined only if something has ended its retries.
    return (
      rule.isSentOnce === true ||
      rule.mayBeForgotten?.() === true ||
      (isListed && Object.values(causes).includes(true))
    );
  }
}
