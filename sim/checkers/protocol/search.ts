/**
 * Checks that a history of RPCs is linearizable with respect to a nondeterministic model: Wing and
 * Gong's search, with a cache of failed configurations.
 */
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { matches, show } from "./match.ts";

/** One request on the wire. A retry is another attempt. */
export interface Attempt<Request = TikvCall> {
  readonly call: Request;
  /** Positions in the order of all requests and replies. */
  readonly start: number;
  end: number;
  /**
   * Undefined if the result is unknown: the request may take effect at any later time, or never.
   */
  response: unknown;
}

export interface Transition<State> {
  /** The same object if nothing changes. */
  readonly state: State;
  readonly expected: unknown;
}

export interface Model<State, Item> {
  readonly initial: State;
  /** All that the request may do, the most likely first. */
  transitions(state: State, attempt: Item): Iterable<Transition<State>>;
  isRead(attempt: Item): boolean;
}

export type SearchResult<State> =
  | { readonly type: "legal"; readonly state: State }
  | { readonly type: "illegal"; readonly problem: string }
  | { readonly type: "undecided" };

const MAX_TRANSITIONS = 100_000;

export function linearize<State, Item extends Attempt<unknown>>(
  model: Model<State, Item>,
  history: readonly Item[],
): SearchResult<State> {
  const answered = history.filter(({ response }) => response !== undefined);
  const lost = history.filter((one) => one.response === undefined && !model.isRead(one));
  const items = [...answered.sort((a, b) => a.end - b.end), ...lost];
  const isPlaced = new Uint8Array(items.length);
  const failed = new Map<string, Set<string>>();
  const idOf = interner();
  let budget = MAX_TRANSITIONS;
  let furthest: { at: number; expected: unknown } = { at: -1, expected: undefined };

  const search = (state: State, from: number): State | undefined => {
    let first = from;
    while (isPlaced[first] === 1) first += 1;
    const deadline = answered[first]?.end;
    if (deadline === undefined) return state;
    const ready: number[] = [];
    for (let i = first; i < items.length; i++) {
      if (isPlaced[i] === 0 && items[i]!.start < deadline) ready.push(i);
    }
    const position = ready.join();
    if (failed.get(position)?.has(idOf(state)) === true) return undefined;
    const found = placeOneOf(ready, state, first);
    if (found === undefined) {
      failed.set(position, (failed.get(position) ?? new Set<string>()).add(idOf(state)));
    }
    return found;
  };

  const placeOneOf = (ready: number[], state: State, first: number): State | undefined => {
    for (const i of ready) {
      const item = items[i]!;
      for (const { state: next, expected } of model.transitions(state, item)) {
        if ((budget -= 1) < 0) return undefined;
        if (i === first && i > furthest.at) furthest = { at: i, expected };
        if (item.response === undefined ? next === state : !matches(expected, item.response))
          continue;
        isPlaced[i] = 1;
        const found = search(next, first);
        isPlaced[i] = 0;
        // A read that fits here cannot help by coming later.
        if (found !== undefined || (next === state && model.isRead(item))) return found;
      }
    }
    return undefined;
  };

  const state = search(model.initial, 0);
  if (state !== undefined) return { type: "legal", state };
  if (budget < 0) return { type: "undecided" };
  const { call, response } = items[furthest.at]!;
  return { type: "illegal", problem: mismatch(call, response, furthest.expected) };
}

export const mismatch = (call: unknown, response: unknown, expected: unknown): string =>
  `${show(call)} returned ${show(response)}, but the model expects ${show(expected)}`;

/** Gives equal immutable values the same short id. */
function interner(): (value: unknown) => string {
  const byObject = new Map<unknown, string>();
  const byContent = new Map<string, string>();
  const idOf = (value: unknown): string => {
    if (typeof value !== "object")
      return `${value as string | bigint | number | boolean | undefined}`;
    const known = byObject.get(value);
    if (known !== undefined) return known;
    const entries = value instanceof Map ? [...value] : Object.entries(value as object);
    const content = entries.map(([name, field]) => `${name}=${idOf(field)}`).join();
    const id = byContent.get(content) ?? `#${byContent.size}`;
    byContent.set(content, id);
    byObject.set(value, id);
    return id;
  };
  return idOf;
}
