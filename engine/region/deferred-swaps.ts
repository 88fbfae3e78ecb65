/**
 * Compare-and-swaps whose key was unreadable when a replica had to apply later entries: at a start,
 * or before a pending split. The new regions of a split depend on this store's copy.
 * So the swap waits until its key is readable or overwritten, and its replica is quarantined
 * meanwhile. Each flush records the swaps that its data lacks.
 */
import { inRange } from "../base/bytes.ts";
import type { KeyRange } from "../base/range.ts";
import type { Wire } from "../base/wire.ts";
import { evaluate, type RawTarget } from "../raw/command.ts";
import { spans } from "../storage/lsm/run.ts";
import type { TableDamage, TableMeta } from "../storage/table/types.ts";
import type { KvOperation } from "../storage/types.ts";
import { decodeEntry, encodeEntry, type RawEntry } from "./command.ts";
import { tryRead } from "./try-read.ts";
import type { DeferredSwap, Turn } from "./turn.ts";

type Swap = DeferredSwap["swap"];

export const hasDeferred = (swaps: readonly DeferredSwap[], { cf, key }: Swap): boolean =>
  swaps.some(({ swap }) => swap.key === key && swap.cf === cf);

/** Forgets the swaps whose outcome `operation` overwrites. */
export function overwriteSwaps(turn: Pick<Turn, "deferredSwaps">, operation: KvOperation): void {
  if (turn.deferredSwaps.length === 0) return;
  const covers = ({ cf, key }: Swap): boolean =>
    cf === operation.cf &&
    (operation.type === "delete_range"
      ? inRange(key, operation.start, operation.end)
      : key === operation.key);
  turn.deferredSwaps = turn.deferredSwaps.filter(({ swap }) => !covers(swap));
}

export function dropSwaps(turn: Pick<Turn, "deferredSwaps">, { start, end }: KeyRange): void {
  if (turn.deferredSwaps.length > 0)
    turn.deferredSwaps = turn.deferredSwaps.filter(({ swap }) => !inRange(swap.key, start, end));
}

/**
 * Drops the deferred swaps whose keys the ingested tables overwrite. If such a table is unreadable
 * too, the swap's outcome is lost.
 */
export function ingestOverSwaps(turn: Turn, tables: readonly TableMeta[]): void {
  turn.deferredSwaps = turn.deferredSwaps.flatMap((deferred) => {
    const { cf, key } = deferred.swap;
    const read = tryRead(turn, "blocking", 0, (view) =>
      tables.some((one) => one.cf === cf && spans(one, key) && view.get(one, key) !== undefined),
    );
    if (read.type !== "value") return [{ ...deferred, isLost: true }];
    return read.value ? [] : [deferred];
  });
}

/** Applies the swaps in `range` whose keys are readable. Returns what stops any of the others. */
export function applyDeferred(turn: Turn, { start, end }: KeyRange): TableDamage | undefined {
  const { data } = turn;
  const left: DeferredSwap[] = [];
  let damage: TableDamage | undefined;
  for (const deferred of turn.deferredSwaps) {
    const { swap, nowSeconds, isLost } = deferred;
    const isDue = inRange(swap.key, start, end) && isLost !== true && !hasDeferred(left, swap);
    const read = isDue
      ? tryRead(turn, "blocking", 0, (view) => data.findBelow(view, swap.cf, swap.key))
      : undefined;
    if (read?.type === "corrupt") [damage] = read.damage;
    if (read?.type !== "value") {
      left.push(deferred);
      continue;
    }
    const target: RawTarget = {
      get: (cf, key) => data.getAbove(read.value, cf, key),
      perform: (operation) => data.perform(operation),
    };
    evaluate(swap, target, turn.regionConfig.raw, nowSeconds);
  }
  turn.deferredSwaps = left;
  return damage;
}

export const encodeSwap = ({ swap, nowSeconds }: DeferredSwap, wire: Wire): Uint8Array =>
  encodeEntry({ type: "raw", version: 0, nowSeconds, commands: [swap] }, wire);

export function decodeSwap(bytes: Uint8Array, wire: Wire): DeferredSwap {
  const { commands, nowSeconds } = decodeEntry(bytes, wire) as RawEntry;
  return { swap: commands[0] as Swap, nowSeconds };
}
