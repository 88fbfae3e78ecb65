/** The calls of a service: a drawn mix, spread over several connections. */
import type { Clock } from "../../../client/core/ports.ts";
import { below, pick, type Random, shuffled } from "../../base/random.ts";
import type { CallResult } from "../../checkers/overload/service.ts";
import { clientState } from "../../cluster/client-state.ts";
import type { World } from "../../kernel/world.ts";
import type { Caller, Deadline } from "./caller.ts";
import type { Kind } from "./kinds.ts";

const LONG_DEADLINE_MS = 16_000;
/** One of so many calls has that deadline. */
const CALLS_PER_LONG_DEADLINE = 32;
/** Calls arrive in groups, which share their messages and so take fewer events. */
const ARRIVAL_MS = 40;

export class Traffic {
  readonly #world: World;
  readonly #clock: Clock;
  readonly #callers: readonly Caller[];
  readonly #random: Random;
  /** Calls take these in turn, so that all phases have the same mix. */
  readonly #kinds: readonly Kind[];
  readonly #deadlinesBy: readonly Deadline["by"][];
  #calls = 0;

  constructor(
    world: World,
    clock: Clock,
    callers: readonly Caller[],
    kinds: readonly Kind[],
    random: Random,
  ) {
    this.#world = world;
    this.#clock = clock;
    this.#callers = callers;
    this.#random = random;
    this.#kinds = shuffled(random, kinds);
    this.#deadlinesBy = pick<Deadline["by"][]>(random, [
      ["option"],
      ["signal"],
      ["option", "signal"],
    ]);
  }

  get refusals(): number {
    return this.#callers.reduce((sum, { refusals }) => sum + refusals, 0);
  }

  /** Fills the callers' caches. */
  async connect(): Promise<void> {
    const deadline = { by: "option", ms: LONG_DEADLINE_MS } as const;
    const kinds = ["raw put", "blind transaction"] as const;
    await Promise.all(
      this.#callers.flatMap((one) => kinds.map((kind) => one.call(kind, deadline, this.#random))),
    );
  }

  burst(kind: Kind, count: number, deadlineMs: number): Promise<CallResult>[] {
    return Array.from({ length: count }, () => this.#call(this.#clock.nowMs(), deadlineMs, kind));
  }

  /** A closed loop: each of the `users` waits for its call, until `count` calls have started. */
  async saturate(users: number, count: number): Promise<CallResult[]> {
    const firstMs = this.#clock.nowMs();
    const lastCall = this.#calls + count;
    const results: CallResult[] = [];
    const user = async (): Promise<void> => {
      while (this.#calls < lastCall) results.push(await this.#call(firstMs, LONG_DEADLINE_MS));
    };
    await Promise.all(Array.from({ length: users }, user));
    return results;
  }

  /** An open loop: calls start at their own rate. It returns when the last one has started. */
  async offer(
    perSecond: number,
    forMs: number,
    deadlineMs: number,
  ): Promise<Promise<CallResult>[]> {
    const firstMs = this.#clock.nowMs();
    const results: Promise<CallResult>[] = [];
    const state = clientState(this.#world);
    for (let ms = ARRIVAL_MS; ms <= forMs && state.clientsActive; ms += ARRIVAL_MS) {
      while (results.length < (perSecond * ms) / 1000) {
        const isLong = below(this.#random, CALLS_PER_LONG_DEADLINE) === 0;
        results.push(this.#call(firstMs, isLong ? LONG_DEADLINE_MS : deadlineMs));
      }
      await this.#clock.sleep(ARRIVAL_MS, undefined);
    }
    return results;
  }

  async #call(firstMs: number, ms: number, given?: Kind): Promise<CallResult> {
    const random = this.#random;
    const caller = pick(random, this.#callers);
    const kind = given ?? this.#kinds[this.#calls++ % this.#kinds.length]!;
    const startMs = this.#clock.nowMs() - firstMs;
    const error = await caller.call(kind, { by: pick(random, this.#deadlinesBy), ms }, random);
    return {
      kind,
      startMs,
      endMs: this.#clock.nowMs() - firstMs,
      isLowPriority: caller.priority === "low",
      hasLongDeadline: ms === LONG_DEADLINE_MS,
      error,
    };
  }
}
