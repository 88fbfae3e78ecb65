/**
 * Linearizability of one key, a register with compare-and-swap: is there an order of the operations
 * that respects real time and explains every answer? Keys are checked one by one, which
 * is exact: linearizability is local (Herlihy and Wing, theorem 1).
 *
 * An operation of unknown outcome may take effect at any time after its start, or never.
 */
import { firstOf } from "../base/collections.ts";
import { type Order, type SearchModel, searchOrder } from "./order-search.ts";

/** A value of the register: a number for each distinct value, 0 for "no such key". */
export type Value = number;

/** What one client did to one key. */
export interface Operation {
  /** The client's name, for reports. */
  readonly client: string;
  readonly type: "read" | "write" | "swap";
  /** What a write or swap puts there. A delete writes 0. */
  readonly value: Value;
  /** The value that a swap expects. */
  readonly expected: Value;
  /** What a read, or a swap that failed, found. */
  readonly seen: Value;
  /** Whether a swap took place. */
  readonly swapped: boolean;
  /** Positions in the run's order of events. `end` is Infinity if the outcome is unknown. */
  readonly start: number;
  readonly end: number;
}

export type Verdict =
  | { readonly type: "linearizable" }
  /** No order explains `core`, and shrinking found no operation that it could remove. */
  | { readonly type: "violated"; readonly core: readonly Operation[] }
  /** The search was given up after its budget of steps. */
  | { readonly type: "undecided"; readonly steps: number };

/**
 * The search gives up after this many steps. They take seconds, and are far more than the
 * workloads' histories need.
 */
export const STEP_BUDGET = 2_000_000;

/** Checks the history of one key that starts out absent. */
export function checkKey(history: readonly Operation[], budget: number = STEP_BUDGET): Verdict {
  const outcome = search(relevant(history), budget);
  if (outcome === "found") return { type: "linearizable" };
  if (outcome === "gave_up") return { type: "undecided", steps: budget };
  return { type: "violated", core: smallestCore(history, budget) };
}

const UNKNOWN = Infinity;

/** The state after `operation` in `state`, or undefined if it cannot have happened there. */
function after(operation: Operation, state: Value): Value | undefined {
  const { type, value, expected, seen } = operation;
  if (type === "write") return value;
  if (type === "read") return state === seen ? state : undefined;
  if (operation.end === UNKNOWN) return state === expected ? value : state;
  if (operation.swapped) return state === expected ? value : undefined;
  return state === seen && state !== expected ? state : undefined;
}

/**
 * Removes operations that cannot change the verdict: reads of unknown outcome, and writes of
 * unknown outcome whose value was never observed (values are unique). In any valid order such a
 * write is followed by another write or by nothing, so no answer depends on it.
 */
function relevant(history: readonly Operation[]): Operation[] {
  let kept = history.filter((one) => one.end !== UNKNOWN || one.type !== "read");
  for (;;) {
    const observed = valuesObserved(kept);
    const next = kept.filter(
      (one) => one.end !== UNKNOWN || one.value === 0 || observed.has(one.value),
    );
    if (next.length === kept.length) return next;
    kept = next;
  }
}

/** Values some answer, or the condition of some swap, depends on. */
function valuesObserved(history: readonly Operation[]): Set<Value> {
  const observed = new Set<Value>();
  for (const one of history) {
    if (one.type === "read") observed.add(one.seen);
    if (one.type !== "swap") continue;
    observed.add(one.expected);
    if (one.end !== UNKNOWN && !one.swapped) observed.add(one.seen);
  }
  return observed;
}

const REGISTER: SearchModel<Value, Operation> = {
  initial: 0,
  next: (state, operation) => [after(operation, state)],
  isRead: (operation) => !changesState(operation),
  idOf: (state) => state,
};

const search = (history: readonly Operation[], budget: number): Order<Value>["type"] =>
  searchOrder(REGISTER, history, budget).type;

/**
 * Shrinks a history that is not linearizable, without introducing a new violation. The result ends
 * at the first failure, begins at the last write that overlaps no earlier operation, and omits the
 * operations that the violation does not need.
 */
function smallestCore(history: readonly Operation[], budget: number): readonly Operation[] {
  const share = Math.max(1000, Math.floor(budget / 50));
  const prefix = shortestPrefix(relevant(history), share);
  const { first, rest } = latestBeginning(prefix, share);
  const core = withoutNeedless(first, rest, budget, share);
  return [...writersBefore(first, core, prefix), ...core];
}

/** The earlier writes whose values the core observes. They show where an old value came from. */
function writersBefore(
  first: Operation | undefined,
  core: readonly Operation[],
  history: readonly Operation[],
): readonly Operation[] {
  if (first === undefined) return [];
  const observed = valuesObserved(core);
  return history.filter(
    (one) =>
      one.type === "write" && one.end < first.start && one.value > 0 && observed.has(one.value),
  );
}

/** The shortest prefix of the history that is not linearizable. */
function shortestPrefix(history: readonly Operation[], share: number): readonly Operation[] {
  const ends = history
    .map(({ end }) => end)
    .filter((end) => end !== UNKNOWN)
    .sort((a, b) => a - b);
  const until = (time: number): Operation[] =>
    history
      .filter(({ start }) => start < time)
      .map((one) => (one.end > time ? { ...one, end: UNKNOWN } : one));
  const fails = (at: number): boolean => search(relevant(until(ends[at]!)), share) === "exhausted";
  return relevant(until(ends[firstOf(ends.length - 1, fails)]!));
}

/**
 * The suffix from the latest write that overlaps no operation, if that suffix fails too. Operations
 * before such a write do not matter.
 */
function latestBeginning(
  history: readonly Operation[],
  share: number,
): { readonly first: Operation | undefined; readonly rest: readonly Operation[] } {
  const beginnings = history
    .filter((one) => changesState(one) && one.end !== UNKNOWN)
    .filter((one) =>
      history.every((other) => other === one || other.end < one.start || other.start > one.end),
    )
    .sort((a, b) => b.start - a.start);
  for (const beginning of beginnings) {
    // For the operations that follow, a successful swap is a write.
    const first: Operation = { ...beginning, type: "write" };
    const rest = history.filter((one) => one.start > first.end);
    if (search([first, ...rest], share) === "exhausted") return { first, rest };
  }
  return { first: undefined, rest: history };
}

/**
 * Removes operations whose absence cannot cause a violation: those that do not change the state,
 * and writes that were never observed.
 */
function withoutNeedless(
  first: Operation | undefined,
  rest: readonly Operation[],
  budget: number,
  share: number,
): readonly Operation[] {
  const whole = (subset: readonly Operation[]): readonly Operation[] =>
    first === undefined ? subset : [first, ...subset];
  let core = rest;
  let left = budget;
  // Halving chunks first: most of a long history has nothing to do with the contradiction.
  for (let size = core.length >>> 1; size >= 1; size >>>= 1) {
    for (let at = 0; at < core.length && left > 0;) {
      const candidate = without(core, at, at + size);
      left -= Math.ceil(share / 50);
      if (candidate.length < core.length && search(whole(candidate), share) === "exhausted") {
        core = candidate;
      } else {
        at += size;
      }
    }
  }
  return whole(core.slice().sort((a, b) => a.start - b.start));
}

/** The history without the removable operations among those at [from, to). */
function without(history: readonly Operation[], from: number, to: number): Operation[] {
  const outside = (i: number): boolean => i < from || i >= to;
  const observed = valuesObserved(history.filter((one, i) => outside(i) || changesState(one)));
  return history.filter(
    (one, i) =>
      outside(i) ||
      (changesState(one) && (one.type === "swap" || one.value === 0 || observed.has(one.value))),
  );
}

const changesState = (one: Operation): boolean =>
  one.type === "write" || (one.type === "swap" && (one.end === UNKNOWN || one.swapped));
