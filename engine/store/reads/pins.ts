/** What the snapshots of suspended reads keep alive: table files and flushed memtables. */
import { Pin } from "../../storage/lsm/pin.ts";
import type { Memtable, Stack } from "../../storage/lsm/types.ts";
import { stepDisk } from "../disk/io.ts";
import type { ReadTask } from "./task.ts";
import type { ReadsTurn } from "./turn.ts";

/** Keeps the files that `tasks` read from being deleted, and releases all others. */
export function pinTables(turn: ReadsTurn, tasks: readonly ReadTask[]): readonly Pin[] {
  const before = turn.readPool.pinned;
  const pins: Pin[] = [];
  for (const { snapshot } of tasks) {
    const isOfTask = (pin: Pin): boolean => pin.isOf(snapshot.stack);
    if (!pins.some(isOfTask)) pins.push(before.find(isOfTask) ?? new Pin(snapshot.stack));
  }
  if (pins.length === before.length && pins.every((pin) => before.includes(pin))) return before;
  stepDisk(turn, { type: "pin", pins });
  return pins;
}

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
