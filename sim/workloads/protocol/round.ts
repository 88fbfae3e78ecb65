/** A round is a short history that is checked on its own. This is what all kinds of round share. */
import { type Key, keyToBytes } from "../../../engine/base/bytes.ts";
import { Backoff } from "../../../client/core/calls/backoff.ts";
import { ClientError } from "../../../client/core/errors.ts";
import { matches, show } from "../../checkers/protocol/match.ts";
import { type Attempt, mismatch, type SearchResult } from "../../checkers/protocol/search.ts";
import { passed, violated } from "../../checkers/verdict.ts";
import type { Machine, World } from "../../kernel/world.ts";
import { below, between, pick, type Random, sample } from "../../base/random.ts";
import { type ClientStream, openStream } from "../../kernel/streams.ts";
import { countOutcome } from "../../checkers/history.ts";
import type { Connection } from "./connection.ts";

export const bytesOf = (text: string): Uint8Array => keyToBytes(text as Key);

/** A request is retried for this long. */
const RETRY_MS = 10_000;

/** Each lost request doubles the search, so a round starts nothing new after about this many. */
const MAX_LOST = 5;

export const hasManyLost = (attempts: readonly Attempt<unknown>[]): boolean =>
  attempts.slice(0, -MAX_LOST).filter(({ end }) => end === Infinity).length > MAX_LOST;

export interface OpenStream<Request, Reply> {
  readonly client: ClientStream<Request>;
  readonly replies: Reply[];
  /** The status, once it has ended. */
  code: number | undefined;
}

export class Round {
  readonly connection: Connection;
  readonly world: World;
  readonly random: Random;
  /** Grows with each round of a run. */
  readonly id: string;
  readonly #lostBefore: number;

  constructor(connection: Connection, random: Random, number: number) {
    this.connection = connection;
    this.world = connection.world;
    this.random = random;
    this.#lostBefore = connection.lost;
    this.id = String(number).padStart(5, "0");
  }

  get nowMs(): number {
    return this.world.timeUs / 1000;
  }

  oneIn(count: number): boolean {
    return below(this.random, count) === 0;
  }

  oneOf<const T>(choices: readonly T[]): T {
    return pick(this.random, choices);
  }

  /** At least one of `choices`, in their order. */
  someOf<T>(choices: readonly T[], most: number = choices.length): T[] {
    return [...sample(this.random, choices, between(this.random, 1, most))];
  }

  sleep(ms: number): Promise<void> {
    return this.connection.cluster.ports.clock.sleep(ms, undefined);
  }

  backoff(): Backoff {
    return new Backoff(this.connection.cluster.ports, RETRY_MS, undefined);
  }

  /** Polls `holds`. Gives the round up if it stays false. */
  async until(
    what: string,
    withinMs: number,
    holds: () => boolean | Promise<boolean>,
  ): Promise<void> {
    const deadlineMs = this.nowMs + withinMs;
    for (let pauseMs = 2; !(await holds()); pauseMs = Math.min(2 * pauseMs, 200)) {
      if (this.nowMs >= deadlineMs)
        throw new ClientError("timeout", `waited ${withinMs} ms for ${what}`);
      await this.sleep(Math.min(pauseMs, deadlineMs - this.nowMs));
    }
  }

  report(problem: string | undefined, detail?: string): void {
    if (problem === undefined) passed(this.world, "protocol");
    else violated(this.world, "protocol", problem, { nodes: [this.connection.name] }, detail);
  }

  expect(what: unknown, actual: unknown, expected: unknown): void {
    this.report(matches(expected, actual) ? undefined : mismatch(what, actual, expected));
  }

  /** For an expectation that faults may break: the round is given up, which only faults excuse. */
  expectIfCalm(what: unknown, actual: unknown, expected: unknown): void {
    if (!matches(expected, actual))
      throw new ClientError("refused", mismatch(what, actual, expected));
    passed(this.world, "protocol");
  }

  /** For an expectation that holds if each request of the round was executed exactly once. */
  expectIfNoLoss(what: unknown, actual: unknown, expected: unknown): void {
    if (this.connection.lost === this.#lostBefore) this.expect(what, actual, expected);
    else this.expectIfCalm(what, actual, expected);
  }

  stream<Request, Reply>(to: Machine, first: Request): OpenStream<Request, Reply> {
    const stream: OpenStream<Request, Reply> = {
      replies: [],
      code: undefined,
      client: openStream<Request, Reply>(this.world, this.connection.node, to, first, {
        message(reply, consumed) {
          stream.replies.push(reply);
          consumed();
        },
        ended: (code) => (stream.code = code),
      }),
    };
    return stream;
  }

  /** Reports the result of a search. Returns the model's final state if there is one. */
  conclude<State>(
    result: SearchResult<State>,
    history: readonly Attempt<unknown>[],
  ): State | undefined {
    const outcome = result.type === "undecided" ? "unknown" : "ok";
    countOutcome(this.world, this.connection.name, "check a history", outcome);
    if (result.type === "illegal") this.report(result.problem, showHistory(history));
    if (result.type !== "legal") return undefined;
    passed(this.world, "protocol", history.length);
    return result.state;
  }
}

export const showHistory = (history: readonly Attempt<unknown>[]): string =>
  history
    .map(({ start, end, call, response }) => `${start}..${end} ${show(call)} -> ${show(response)}`)
    .join("\n");

/** As `Promise.all`, but no task is still running when it rejects. */
export async function joinAll<T>(tasks: readonly Promise<T>[]): Promise<T[]> {
  for (const result of await Promise.allSettled(tasks)) {
    if (result.status === "rejected" && !(result.reason instanceof ClientError))
      throw result.reason as Error;
  }
  return Promise.all(tasks);
}
