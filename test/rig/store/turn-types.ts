/** Type tests: the build fails if one of these statements compiles. Nothing calls them. */
import type { Key } from "../../../engine/base/bytes.ts";
import { tryRead } from "../../../engine/region/try-read.ts";
import { stackView } from "../../../engine/storage/lsm/reading/view.ts";
import type { LogRecord } from "../../../engine/storage/types.ts";
import type { FeedTurn } from "../../../engine/store/feed/turn.ts";
import type { StoreTurn } from "../../../engine/store/turn.ts";

export function assignments(feed: FeedTurn, whole: StoreTurn, record: LogRecord): void {
  // @ts-expect-error Only `adoptLevel` sets it.
  feed.level = whole.level;
  // @ts-expect-error The files that see the whole step do not own it either.
  whole.level = feed.level;
  // @ts-expect-error Only `region/safe-point.ts` sets it.
  feed.safePoint = undefined;
  // @ts-expect-error The same.
  whole.safePoint = undefined;
  // @ts-expect-error The same.
  feed.keyspaceSafePoints = whole.keyspaceSafePoints;
  // @ts-expect-error Only `region/records.ts` changes them.
  feed.records.length = 0;
  // @ts-expect-error The same.
  whole.records[0] = record;
  // @ts-expect-error The state of another subsystem is read-only.
  feed.disk.failure = undefined;
}

export const reads = (turn: StoreTurn, key: Key): unknown[] => [
  // @ts-expect-error Tables are read only inside `tryRead`.
  stackView(turn.data.current(), turn.tables),
  // @ts-expect-error The same.
  turn.data.get,
  // @ts-expect-error The same for files.
  turn.tables.disk.read,
  // @ts-expect-error Only `tryRead` makes attempts.
  turn.tables.attempt,
  // @ts-expect-error A reader cannot consume the report of corruption.
  tryRead(turn, "gc", 0, (view): unknown => view.takeDamage),
  // @ts-expect-error Nor can it hide a miss.
  tryRead(turn, "gc", 0, (view) => (view.reads.hasMissed = false)),
  // @ts-expect-error A result has a value only after its type has been checked.
  tryRead(turn, "gc", 0, () => key).value,
];
