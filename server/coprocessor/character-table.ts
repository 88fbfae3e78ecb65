/**
 * Reads the generated tables that map each code point to some bytes. A table is Brotli in Base64,
 * with one line "count size step" per run: each of the next `count` code points maps to a
 * big-endian number of `size` bytes that exceeds the number of its predecessor by `step`.
 */
import { brotliDecompressSync } from "node:zlib";
import type { WeightTable } from "../../engine/coprocessor/expression/ports.ts";
import type { Bytes } from "../../engine/coprocessor/types/value.ts";
import { CHARACTER_TABLES } from "./gen/character-tables.ts";
import type { TableName } from "./gen/character-tables.ts";

interface Run {
  readonly start: number;
  readonly size: number;
  readonly first: bigint;
  readonly step: bigint;
}

/** In 0900_ai_ci, TiDB weighs every later character as an unassigned one (UTS #10, 10.1.3). */
const LAST_ASSIGNED = 0x2cea1;

/** MySQL's weights, with the two differences that TiDB has. */
export function loadWeights(name: WeightTable): (codePoint: number) => Bytes {
  const table = loadCharacterTable(name);
  if (name === "gbk_chinese_ci") return (point) => (point === 0x5c ? "\\" : table(point));
  if (name !== "0900_ai_ci") return table;
  return (point) =>
    point <= LAST_ASSIGNED
      ? table(point)
      : String.fromCharCode(0xfb, 0xc0 + (point >> 15), 0x80 | ((point >> 8) & 0x7f), point & 0xff);
}

export function loadCharacterTable(name: TableName): (codePoint: number) => Bytes {
  const text = brotliDecompressSync(Buffer.from(CHARACTER_TABLES[name], "base64")).toString();
  let [start, previous] = [0, 0n];
  const runs = text.split("\n").map((line): Run => {
    const [count = 0n, size = 0n, step = 0n] = line.split(" ").map(BigInt);
    const run = { start, size: Number(size), first: previous + step, step };
    start += Number(count);
    previous += count * step;
    return run;
  });
  const cache = Array.from<Bytes | undefined>({ length: 0x10000 });
  return (point) =>
    point < cache.length ? (cache[point] ??= find(runs, point)) : find(runs, point);
}

function find(runs: readonly Run[], point: number): Bytes {
  let [low, high] = [0, runs.length - 1];
  while (low < high) {
    const middle = (low + high + 1) >> 1;
    if (runs[middle]!.start <= point) low = middle;
    else high = middle - 1;
  }
  const { start, size, first, step } = runs[low]!;
  const digits = (first + BigInt(point - start) * step).toString(16).padStart(2 * size, "0");
  return size === 0 ? "" : Buffer.from(digits, "hex").toString("latin1");
}
