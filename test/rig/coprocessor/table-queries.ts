/** Random queries, each with a model that computes its result from the rows of the table. */
import { ScalarFuncSig } from "../../../engine/protocol/gen/tipb.ts";
import type { ScanRequest } from "../../../sim/workloads/table/checks.ts";
import { below, between, chance, pick, type Random } from "../../../sim/base/random.ts";
import {
  call,
  column,
  constant,
  encodePlan,
  indexScan,
  limit,
  tableScan,
  topN,
  where,
} from "../../../sim/workloads/table/plans.ts";
import { sumBy, keyOfCategory, keyOfRow } from "./table.ts";
import type { Row } from "../../../sim/workloads/table/schema.ts";

const CATEGORIES = 5;

type Rows = readonly (readonly number[])[];

/** A query whose rows have `width` integers, and are checked as a whole. */
interface TableQuery extends Omit<ScanRequest, "type"> {
  readonly width: number;
  /** Combines the rows of all regions and pages, as TiDB would. */
  readonly merge: (rows: Rows) => Rows;
  readonly model: (table: readonly Row[]) => Rows;
}

/** Over a table whose ids are below `ids`. */
export function drawQuery(random: Random, ids: number): TableQuery {
  const kind = pick(random, [
    "rows",
    "first rows",
    "least amounts",
    "sums",
    "index entries",
  ] as const);
  const descending = chance(random, 400_000);
  const ordered = (rows: Rows): Rows => (descending ? rows.toReversed() : rows);
  const common = {
    kind,
    descending,
    pageRows: pick(random, [0, 1, 8]),
    merge: (rows: Rows) => rows,
  };
  if (kind === "index entries") {
    return {
      ...common,
      width: 2,
      ranges: [{ start: keyOfCategory(0), end: keyOfCategory(CATEGORIES) }],
      plan: encodePlan([indexScan(descending)], 2),
      model: (rows) =>
        ordered(rows.toSorted((a, b) => a[1] - b[1]).map(([id, category]) => [category, id])),
    };
  }
  const spans = drawSpans(random, ids);
  const least = below(random, 20);
  const count = between(random, 1, 10);
  const scan = [
    tableScan(descending),
    where(call(ScalarFuncSig.GEInt, column(2), constant(least))),
  ];
  const isSelected = ([id, , amount]: Row): boolean =>
    amount >= least && spans.some(([from, to]) => id >= from && id < to);
  const [top, merge] = (
    {
      rows: [[], common.merge],
      "first rows": [[limit(count)], (rows: Rows) => rows.slice(0, count)],
      "least amounts": [
        [topN(column(2), count)],
        (rows: Rows) => rows.toSorted((a, b) => a[2]! - b[2]!).slice(0, count),
      ],
      sums: [[sumBy(column(2), column(1))], mergeSums],
    } as const
  )[kind];
  const partial = (row: Row): readonly number[] => (kind === "sums" ? [1, row[2], row[1]] : row);
  return {
    ...common,
    width: 3,
    ranges: spans.map(([from, to]) => ({ start: keyOfRow(from), end: keyOfRow(to) })),
    plan: encodePlan([...scan, ...top], 3),
    merge,
    model: (rows) => merge(ordered(rows.filter(isSelected).map(partial))),
  };
}

function drawSpans(random: Random, ids: number): readonly (readonly [number, number])[] {
  const longest = pick(random, [1, 8, ids]);
  const spans: [number, number][] = [];
  for (let from = below(random, 2); from < ids; from = spans.at(-1)![1] + below(random, 4))
    spans.push([from, from + between(random, 1, longest)]);
  return spans;
}

function mergeSums(rows: Rows): Rows {
  const sums = new Map<number, readonly number[]>();
  for (const [count = 0, sum = 0, group = 0] of rows) {
    const [counted = 0, summed = 0] = sums.get(group) ?? [];
    sums.set(group, [counted + count, summed + sum, group]);
  }
  return [...sums.values()];
}
