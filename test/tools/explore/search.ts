/**
 * Breadth-first enumeration of all states of a model
 * (docs/design/simulator.md#exhaustive-exploration).
 */

/** Describes a transition. It is called only for the trace of a violation. */
export type Label = () => string;

/** Offers a transition. `take` returns the next state, or throws if a rule is violated. */
export type Offer<State> = (label: Label, take: () => State) => void;

export interface Model<State> {
  readonly initial: State;
  /** States with the same key have the same future. Keys are compared whole, never by a hash. */
  keyOf(state: State): string;
  /** Throws if a rule is violated. It is called once for each state. */
  check(state: State): void;
  transitions(state: State, offer: Offer<State>): void;
  /** The notable situations that have occurred so far. */
  readonly reached: ReadonlySet<string>;
}

export interface Result {
  readonly states: number;
  readonly reached: readonly string[];
  /** The first violation, with a shortest trace. Without one, every state has been visited. */
  readonly violation?: { readonly problem: string; readonly trace: readonly string[] };
}

interface Path {
  readonly label: Label;
  readonly before: Path | undefined;
}

/** One `Set` holds at most 2^24 items. */
const SET_SIZE = 16_000_000;

export function explore<State>(model: Model<State>): Result {
  const seen = [new Set([model.keyOf(model.initial)])];
  let states = 1;
  let next: (readonly [State, Path | undefined])[] = [[model.initial, undefined]];
  let current = model.initial;
  let before: Path | undefined;
  let path: Path | undefined;
  const offer: Offer<State> = (label, take) => {
    path = { label, before };
    const state = take();
    if (state === current) return;
    const key = model.keyOf(state);
    if (seen.some((keys) => keys.has(key))) return;
    if (++states % SET_SIZE === 0) seen.unshift(new Set());
    seen[0]!.add(key);
    model.check(state);
    next.push([state, path]);
  };
  try {
    model.check(model.initial);
    while (next.length > 0) {
      const level = next;
      next = [];
      for ([current, before] of level) model.transitions(current, offer);
    }
  } catch (error) {
    const trace: string[] = [];
    for (let at = path; at !== undefined; at = at.before) trace.unshift(at.label());
    const problem = error instanceof Violation ? error.message : String((error as Error).stack);
    return { states, reached: [...model.reached].sort(), violation: { problem, trace } };
  }
  return { states, reached: [...model.reached].sort() };
}

export class Violation extends Error {
  constructor(rule: string, detail: string) {
    super(`${rule}: ${detail}`);
  }
}
