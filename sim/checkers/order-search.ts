/**
 * The search behind every linearizability check: is there an order of the operations that respects
 * real time and that a model allows? It is Wing and Gong's depth-first search, with Lowe's cache of
 * failed configurations, as in Porcupine. It uses no recursion, so a history may be long.
 */

export interface Interval {
  readonly start: number;
  /** Infinity if the outcome is unknown: the operation takes effect at any later time, or never. */
  readonly end: number;
}

export interface SearchModel<State, Operation> {
  readonly initial: State;
  /**
   * The state after each way in which the operation may run, or undefined where that way
   * contradicts its result. `isDue` if no other operation that is left ends earlier.
   */
  next(state: State, operation: Operation, isDue: boolean): Iterable<State | undefined>;
  isRead(operation: Operation): boolean;
  /** Equal for equal states. */
  idOf(state: State): string | number;
}

export type Order<State> =
  { readonly type: "found"; readonly state: State } | { readonly type: "exhausted" | "gave_up" };

/** A configuration on the search's path. */
interface Frame<State> {
  readonly state: State;
  /** The operation that ends first among those that are left. */
  readonly due: number;
  /**
   * The operations that may come next, sorted by their ends. They determine which operations are
   * already ordered.
   */
  readonly ready: readonly number[];
  /** The place in `ready` of the one being tried, and its remaining ways. */
  at: number;
  ways: Iterator<State | undefined> | undefined;
  /** If the way being tried fails, so does the frame. */
  isLast: boolean;
}

/** Gives up after trying `budget` ways. */
export function searchOrder<State, Operation extends Interval>(
  model: SearchModel<State, Operation>,
  history: readonly Operation[],
  budget: number,
): Order<State> {
  const operations = history.toSorted((a, b) => (a.end === b.end ? 0 : a.end - b.end));
  const left = new Unordered(operations);
  const failed = new Set<string>();
  const keyOf = ({ ready, state }: Frame<State>): string => `${ready.join()} ${model.idOf(state)}`;
  const path: Frame<State>[] = [];
  /** True if only operations of unknown outcome are left. */
  const enter = (state: State, from: number): boolean => {
    const due = left.firstFrom(from);
    const deadline = operations[due]?.end ?? Infinity;
    if (deadline === Infinity) return true;
    path.push({
      state,
      due,
      ready: left.startedBy(deadline),
      at: 0,
      ways: undefined,
      isLast: false,
    });
    return false;
  };
  const leave = (): void => {
    path.pop();
    const parent = path.at(-1);
    if (parent !== undefined) left.restore(parent.ready[parent.at]!);
  };
  if (enter(model.initial, 0)) return { type: "found", state: model.initial };
  for (let tried = 0, frame = path.at(-1); frame !== undefined; frame = path.at(-1)) {
    const index = frame.ready[frame.at];
    if (index === undefined || frame.isLast) {
      failed.add(keyOf(frame));
      leave();
      continue;
    }
    const operation = operations[index]!;
    frame.ways ??= model.next(frame.state, operation, index === frame.due)[Symbol.iterator]();
    const way = frame.ways.next();
    if (way.done === true) {
      frame.at += 1;
      frame.ways = undefined;
      continue;
    }
    if ((tried += 1) > budget) return { type: "gave_up" };
    const state = way.value;
    if (state === undefined || (state === frame.state && operation.end === Infinity)) continue;
    // A read that fits here cannot help by coming later.
    if (state === frame.state && model.isRead(operation)) frame.isLast = true;
    left.remove(index);
    if (enter(state, frame.due)) return { type: "found", state };
    if (failed.size > 0 && failed.has(keyOf(path.at(-1)!))) leave();
  }
  return { type: "exhausted" };
}

/** The operations that are not ordered yet, as a doubly linked list by their starts. */
class Unordered {
  readonly #operations: readonly Interval[];
  readonly #isOrdered: Uint8Array;
  /** The last node is the head. */
  readonly #next: Int32Array;
  readonly #previous: Int32Array;

  constructor(operations: readonly Interval[]) {
    const head = operations.length;
    this.#operations = operations;
    this.#isOrdered = new Uint8Array(head);
    this.#next = new Int32Array(head + 1);
    this.#previous = new Int32Array(head + 1);
    const byStart = [...operations.keys()].sort(
      (a, b) => operations[a]!.start - operations[b]!.start,
    );
    let last = head;
    for (const node of [...byStart, head]) {
      this.#next[last] = node;
      this.#previous[node] = last;
      last = node;
    }
  }

  firstFrom(index: number): number {
    let first = index;
    while (this.#isOrdered[first] === 1) first += 1;
    return first;
  }

  /** The result is in ascending order of index. */
  startedBy(time: number): number[] {
    const head = this.#operations.length;
    const started: number[] = [];
    let node = this.#next[head]!;
    for (; node !== head && this.#operations[node]!.start <= time; node = this.#next[node]!)
      started.push(node);
    return started.sort((a, b) => a - b);
  }

  remove(node: number): void {
    this.#isOrdered[node] = 1;
    this.#next[this.#previous[node]!] = this.#next[node]!;
    this.#previous[this.#next[node]!] = this.#previous[node]!;
  }

  /** Undoes the latest `remove`. */
  restore(node: number): void {
    this.#isOrdered[node] = 0;
    this.#next[this.#previous[node]!] = node;
    this.#previous[this.#next[node]!] = node;
  }
}
