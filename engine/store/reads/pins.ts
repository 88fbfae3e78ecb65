/** What the snapshots of suspended reads keep alive: table files and flushed memtables. */
import type { Older } from "../../storage/lsm/reading/stack.ts";
import type { Memtable, Stack } from "../../storage/lsm/types.ts";
import { COLUMN_FAMILIES } from "../../storage/types.ts";
import { stepDisk } from "../disk/io.ts";
import type { ReadTask } from "./task.ts";
import type { ReadsTurn } from "./turn.ts";

/** Keeps the files that `tasks` read from being deleted, and releases all others. */
export function pinTables(turn: ReadsTurn, tasks: readonly ReadTask[]): readonly Older[] {
  const pinned: Older[] = [];
  for (const { snapshot } of tasks) {
    if (!includes(pinned, snapshot.stack)) pinned.push(snapshot.stack);
  }
  const before = turn.readPool.pinned;
  if (pinned.length === before.length && pinned.every((one) => includes(before, one)))
    return before;
  const numbers = new Set<number>();
  for (const { layers, version } of pinned) {
    const ingested = layers.flatMap((layer) => (layer.type === "memtable" ? [] : layer.tables));
    for (const run of [ingested, ...COLUMN_FAMILIES.flatMap((cf) => version.levels[cf])]) {
      for (const { number } of run) numbers.add(number);
    }
  }
  stepDisk(turn, { type: "pin", numbers });
  return pinned;
}

const includes = (list: readonly Older[], { layers, version }: Older): boolean =>
  list.some((other) => other.layers === layers && other.version === version);

/**
 * The oldest snapshots, as far as they keep more than `limit` bytes of flushed memtables in memory
 * beyond those of one snapshot.
 */
export function overMemoryLimit(
  current: Stack,
  tasks: readonly ReadTask[],
  limit: number,
): ReadonlySet<ReadTask> {
  const counted = new Set(memtablesOf(current).map(({ arena }) => arena));
  const over = new Set<ReadTask>();
  let bytes = 0;
  for (const task of tasks.toSorted((a, b) => b.ticket - a.ticket)) {
    const own = memtablesOf(task.snapshot.stack).filter(({ arena }) => !counted.has(arena));
    if (own.length > 0 && bytes >= limit) {
      over.add(task);
      continue;
    }
    for (const memtable of own) {
      counted.add(memtable.arena);
      bytes += memtable.bytes;
    }
  }
  return over;
}

const memtablesOf = ({ memtable, layers }: Stack): readonly Memtable[] => [
  memtable,
  ...layers.flatMap((layer) => (layer.type === "memtable" ? [layer.memtable] : [])),
];
