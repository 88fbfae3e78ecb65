/**
 * Serializable transactions on small tables whose rows come and go: they read rows and ranges, and
 * then write other rows. Some run under snapshot isolation, as weaker neighbours.
 */
import { keyFromBytes } from "../../../engine/base/bytes.ts";
import type { KeyValue } from "../../../engine/client/bytes.ts";
import { violated } from "../../checkers/verdict.ts";
import { decide, pickNamed } from "../../base/decisions/choices.ts";
import { below, between, chance, pick, type Random } from "../../base/random.ts";
import { type Mode, PATIENCE } from "../library.ts";
import {
  type HistoryRecorder,
  read,
  readAll,
  readsOf,
  record,
  remove,
  write,
  type Writer,
} from "./history-recorder.ts";
import { nameIn, noteUse, rowOf, TABLE_ROWS } from "./state.ts";

const READS = [
  [3, "get"],
  [1, "locking get"],
  [2, "batch get"],
  [4, "scan"],
] as const;

export function runSerializable(writer: Writer, { how, options }: Mode): Promise<void> {
  const { random } = writer;
  const mode: Mode = decide(random, "serializable", chance(random, 850_000))
    ? { how: `serializable ${how}`, options: { ...options, isolation: "serializable" } }
    : { how, options };
  return record(writer, "table", mode, useTable);
}

async function useTable(recorder: HistoryRecorder): Promise<void> {
  const { random, workloadState, ports } = recorder.writer;
  const table = nameIn(workloadState.tables, random);
  const anyRow = (): string =>
    rowOf(table, decide(random, "row", below(random, TABLE_ROWS), isRow));
  const look = async (): Promise<void> => {
    const kind = pickNamed(random, "read", READS);
    if (kind === "scan") await scanRows(recorder, table);
    else if (kind === "batch get") await readAll(recorder, someRows(table, random));
    else await read(recorder, anyRow(), kind === "locking get");
  };
  for (let left = decide(random, "reads", between(random, 1, 2)); left > 0; left--) await look();
  if (chance(random, 300_000)) await ports.clock.sleep(below(random, 100), undefined);
  for (let left = decide(random, "writes", pick(random, [0, 1, 1, 1, 2])); left > 0; left--) {
    const key = anyRow();
    noteUse(workloadState.tables, table);
    // A pessimistic transaction locks a row that it has read, without writing it.
    if (chance(random, 150_000)) await relock(recorder);
    await (decide(random, "removes", chance(random, 400_000)) ? remove : write)(recorder, key);
  }
  if (chance(random, 150_000)) await look();
}

const isRow = (row: number): boolean => Number.isInteger(row) && row >= 0 && row < TABLE_ROWS;

function someRows(table: string, random: Random): readonly string[] {
  const first = below(random, TABLE_ROWS);
  const length = between(random, 2, 6);
  return Array.from({ length }, (_, i) => rowOf(table, (first + i) % TABLE_ROWS));
}

async function relock(recorder: HistoryRecorder): Promise<void> {
  const [first] = recorder.accesses;
  if (first !== undefined) await read(recorder, first.key, true);
}

/** Records a read of each row that the scan has shown to be there, or not to be there. */
async function scanRows(recorder: HistoryRecorder, table: string): Promise<void> {
  const { random, workloadState, name } = recorder.writer;
  const low = below(random, TABLE_ROWS);
  const high = between(random, low + 1, TABLE_ROWS);
  const reverse = chance(random, 400_000);
  const most = pick(random, [1, 2, Infinity, Infinity]);
  const [start, end] = [rowOf(table, low), rowOf(table, high)];
  const bounds = chance(random, 700_000)
    ? { start, end }
    : reverse
      ? { start, after: end }
      : { after: low === 0 ? table : rowOf(table, low - 1), end };
  // Either the limit ends the scan, or the loop does.
  const limit = chance(random, 500_000) ? most : Infinity;
  const options = { ...bounds, reverse, limit, pageSize: pick(random, [1, 3, 64]), ...PATIENCE };
  const found: KeyValue[] = [];
  for await (const pair of recorder.transaction.scan(options)) {
    if (found.push(pair) === most && limit === Infinity) break;
  }
  const rows = Array.from({ length: high - low }, (_, i) => rowOf(table, low + i));
  if (reverse) rows.reverse();
  const keys: readonly string[] = found.map(({ key }) => keyFromBytes(key));
  if (rows.filter((row) => keys.includes(row)).join() !== keys.join()) {
    const text = `a scan of ${rows.join(" ")} shows ${keys.join(" ")}`;
    violated(workloadState.world, "answers", text, { nodes: [name] });
  }
  const observed = found.length < most ? rows : rows.slice(0, rows.indexOf(keys.at(-1)!) + 1);
  recorder.accesses.push(...readsOf(observed, found).map((one) => ({ ...one, scanned: true })));
}
