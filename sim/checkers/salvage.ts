/**
 * The export of a damaged store returns only current values, and names every key that it leaves
 * out. At the end of a run, one byte of each table in turn is unreadable for such an export. So are
 * some bytes of the log: the export is then complete, or refused because the batch was not flushed.
 */
import { equalBytes, inRange, type Key } from "../../engine/base/bytes.ts";
import { EVERYWHERE, type KeyRange } from "../../engine/base/range.ts";
import type { Now } from "../../engine/base/time.ts";
import { fileNumber, segmentFile } from "../../engine/storage/files.ts";
import { intactBatches } from "../../engine/storage/log/intact-batches.ts";
import { TableCache } from "../../engine/storage/table/cache.ts";
import { tableFile } from "../../engine/storage/table/file.ts";
import { salvage, type SalvageSource } from "../../engine/store/recovery/salvage.ts";
import { openForSalvage, salvageSource } from "../../engine/store/salvage-source.ts";
import { seededDraws } from "../base/decisions/decisions.ts";
import { below, pick, type Random } from "../base/random.ts";
import { readClock } from "../clock/clock.ts";
import { readerOf } from "../disk/reader.ts";
import type { StoreMachine, World } from "../kernel/world.ts";
import { tablesOf } from "./named-tables.ts";
import { type Problem, verify } from "./published-step.ts";
import { atEnd, checkName, passed, violated } from "./verdict.ts";

const CHECK = checkName("damaged exports");
const LOG_TRIALS = 40;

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
  for (let i = 0; i < LOG_TRIALS; i++)
    verify({ world, machine }, CHECK, logProblem(machine, intact, now, random));
}

function logProblem(machine: StoreMachine, intact: Export, now: Now, random: Random): Problem {
  const { storage, config, wire, identity } = machine.state!;
  const disk = machine.disk.observer();
  const numbers = disk.list().flatMap((file) => fileNumber("log", file) ?? []);
  const segment = segmentFile(pick(random, numbers));
  const at = below(random, pick(random, [40, disk.size(segment)!]));
  const alsoLost = ["manifest", segmentFile(numbers.at(-1)!)][below(random, 8)] ?? "none";
  const damaged = readerOf(disk, (file, offset, length) => {
    if (file.startsWith(alsoLost)) return { ok: false, reason: "io_error" };
    const read = disk.read(file, offset, length);
    if (!read.ok || file !== segment) return read;
    return { ok: true, bytes: read.bytes.map((byte, i) => (offset + i === at ? ~byte : byte)) };
  });
  const tables = new TableCache(damaged, 0);
  const opened = openForSalvage(tables, config, now);
  if (alsoLost !== "none") return opened.ok ? `is exported without ${alsoLost}` : undefined;
  if (opened.ok) {
    // Salvage may take the damage for a torn end of the log, provided that it warns.
    if (opened.effects.some((one) => one.type === "log" && one.level === "warn")) return undefined;
    const found = exportOf(salvageSource(opened.state, tables, now), now.wallMs);
    const problem = differenceOf(intact, found);
    return problem && `has an export that ${problem}, without byte ${at} of ${segment}`;
  }
  const [all, kept] = [disk, damaged].map((one) => intactBatches(one, numbers, identity!, wire));
  const lost = all?.batches.findLast((one) => kept?.batches.every(({ crc }) => crc !== one.crc));
  if ((lost?.sequence ?? 0) > storage.tree.batch - 3) return undefined;
  return `cannot be exported without byte ${at} of ${segment}, which no unflushed batch has`;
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
