/**
 * The contract of a resumable read: a function from a position in a snapshot to a fragment of the
 * reply and the next position. Positions are plain data, so a suspended read is part of the state.
 */
import { type Key, keyAfter } from "../../base/bytes.ts";
import type { KeyRange } from "../../base/range.ts";
import type { TikvReply } from "../../protocol/services.ts";
import type { ReadBudget } from "../../storage/read-budget.ts";
import type { KvView } from "../../storage/view.ts";
import type { RegionSnapshot } from "./snapshot.ts";

export interface Position {
  /** The key, range or stage of the request that is read next. */
  readonly index: number;
  /** What is left of the region for that range; undefined at its start. */
  readonly rest: KeyRange | undefined;
  /** In a reverse scan: see `VersionWalk.inside`. */
  readonly inside?: Key | undefined;
  /** Items returned from that range, which count towards its limit. */
  readonly count: number;
  /** Keys that a sampling scan has found, or the bytes that a counting one has. */
  readonly seen: number;
  /** The keys to read, once they have been sorted or found. */
  readonly keys: readonly Key[] | undefined;
}

export const START: Position = { index: 0, rest: undefined, count: 0, seen: 0, keys: undefined };

export interface SliceInput {
  readonly snapshot: RegionSnapshot;
  /** Reads the snapshot and charges `budget`. */
  readonly view: KvView;
  readonly budget: ReadBudget;
  readonly at: Position;
}

export interface Slice {
  /** Undefined if the slice was interrupted. */
  readonly fragment: TikvReply | undefined;
  /** Undefined if the read is complete. */
  readonly next: Position | undefined;
  /** Where a transactional scan has found no value. */
  readonly emptyRanges?: readonly KeyRange[];
}

export const boundsOf = ({ at, snapshot }: SliceInput): KeyRange => at.rest ?? snapshot.bounds;

/** Where a scan continues that returned `count` items; undefined if it was not stopped. */
export function afterStop(
  input: SliceInput,
  count: number,
  reverse: boolean,
): Position | undefined {
  const { stoppedAt } = input.budget;
  if (stoppedAt === undefined) return undefined;
  const { start, end } = boundsOf(input);
  const rest = reverse ? { start, end: keyAfter(stoppedAt) } : { start: stoppedAt, end };
  return { ...input.at, rest, count: input.at.count + count };
}

/** A slice of a batch get: `read` is given keys until the budget is spent. */
export function sliceOfKeys(
  { at, budget }: SliceInput,
  keys: readonly Key[],
  read: (some: Iterable<Key>) => TikvReply,
): Slice {
  const position = { index: at.index };
  const fragment = read(affordable(keys, position, budget));
  if (budget.interrupted) return { fragment: undefined, next: at };
  const { index } = position;
  return { fragment, next: index < keys.length ? { ...at, index, keys } : undefined };
}

/** Not a closure: each generator function has a hidden class of its own. */
function* affordable(
  keys: readonly Key[],
  position: { index: number },
  budget: ReadBudget,
): Iterable<Key> {
  while (position.index < keys.length && !budget.isExhausted) yield keys[position.index++]!;
}

export const sortedKeys = (keys: readonly Key[]): readonly Key[] =>
  keys.toSorted((a, b) => (a < b ? -1 : a > b ? 1 : 0));
