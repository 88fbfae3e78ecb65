/** Checks that a history of RPCs is linearizable with respect to a nondeterministic model. */
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { searchOrder } from "../order-search.ts";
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
  const operations = history
    .filter((item) => item.response !== undefined || !model.isRead(item))
    .map((item) => ({
      item,
      start: item.start,
      end: item.response === undefined ? Infinity : item.end,
    }));
  let furthest: { readonly item: Item; readonly expected: unknown } | undefined;
  const order = searchOrder<State, (typeof operations)[number]>(
    {
      initial: model.initial,
      *next(before, { item }, isDue) {
        for (const { state, expected } of model.transitions(before, item)) {
          if (isDue && item.end > (furthest?.item.end ?? -1)) furthest = { item, expected };
          yield item.response === undefined || matches(expected, item.response) ? state : undefined;
        }
      },
      isRead: ({ item }) => model.isRead(item),
      idOf: interner(),
    },
    operations,
    MAX_TRANSITIONS,
  );
  if (order.type === "found") return { type: "legal", state: order.state };
  if (order.type === "gave_up") return { type: "undecided" };
  const { item, expected } = furthest!;
  return { type: "illegal", problem: mismatch(item.call, item.response, expected) };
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
    const id = byContent.getOrInsertComputed(content, () => `#${byContent.size}`);
    byObject.set(value, id);
    return id;
  };
  return idOf;
}
