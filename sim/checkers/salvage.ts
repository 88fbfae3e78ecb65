/**
 * The export of a damaged store returns only current values, and names every key that it leaves
 * out. At the end of a run, one byte of each table in turn is unreadable for such an export.
 */
import { equalBytes, inRange, type Key } from "../../engine/base/bytes.ts";
import { EVERYWHERE, type KeyRange } from "../../engine/base/range.ts";
import { TableCache } from "../../engine/storage/table/cache.ts";
import { tableFile } from "../../engine/storage/table/file.ts";
import { salvage, type SalvageSource } from "../../engine/store/recovery/salvage.ts";
import { salvageSource } from "../../engine/store/salvage-source.ts";
import { seededDraws } from "../base/decisions/decisions.ts";
import { below } from "../base/random.ts";
import { readClock } from "../clock/clock.ts";
import { readerOf } from "../disk/reader.ts";
import type { StoreMachine, World } from "../kernel/world.ts";
import { tablesOf } from "./named-tables.ts";
import { atEnd, checkName, passed, violated } from "./verdict.ts";

const CHECK = checkName("damaged exports");

interface Export {
  readonly values: ReadonlyMap<Key, Uint8Array>;
  readonly lost: readonly KeyRange[];
}

/** For a cluster of one store, like an embedded database. */
export function watchSalvage(world: World): void {
  atEnd(world, () => checkExports(world, world.stores[0]!));
}

function checkExports(world: World, machine: StoreMachine): void {
  const disk = machine.disk.observer();
  const now = readClock(machine.clock, world.timeUs);
  const source = salvageSource(machine.state!, new TableCache(disk, 0), now);
  const intact = exportOf(source, now.wallMs);
  if (intact.lost.length > 0) return violated(world, CHECK, "an intact store reports a loss", {});
  const random = seededDraws(world.decisions, "damaged exports");
  for (const { number, size } of tablesOf(machine)) {
    const [damagedFile, at] = [tableFile(number), below(random, size)];
    const damaged = readerOf(disk, (file, offset, length) =>
      file === damagedFile && offset <= at && at < offset + length
        ? { ok: false, reason: "io_error" }
        : disk.read(file, offset, length),
    );
    const problem = differenceOf(intact, exportOf({ ...source, disk: damaged }, now.wallMs));
    if (problem !== undefined) {
      const text = `without byte ${at} of ${damagedFile}, the export ${problem}`;
      return violated(world, CHECK, text, { nodes: [machine.name] });
    }
    passed(world, CHECK);
  }
}

function exportOf(source: SalvageSource, nowMs: number): Export {
  const values = new Map<Key, Uint8Array>();
  const pairs = salvage(source, EVERYWHERE, nowMs);
  for (;;) {
    const next = pairs.next();
    if (next.done === true) return { values, lost: next.value };
    values.set(next.value.key, next.value.value.slice());
  }
}

function differenceOf(intact: Export, { values, lost }: Export): string | undefined {
  for (const [key, value] of values) {
    const current = intact.values.get(key);
    if (current === undefined || !equalBytes(current, value))
      return `has an older value of ${JSON.stringify(key)}`;
  }
  for (const key of intact.values.keys()) {
    if (!values.has(key) && !lost.some(({ start, end }) => inRange(key, start, end)))
      return `lacks ${JSON.stringify(key)}, and does not name its range`;
  }
  return undefined;
}
