/** Random requests on the typed table, each with the result that it must give for a page. */
import type { KeyRange } from "../../../engine/base/range.ts";
import { ColumnId } from "../../../engine/coprocessor/codec/column-reader.ts";
import { EvalFlag, SqlMode } from "../../../engine/coprocessor/evaluation/context.ts";
import { RequestType } from "../../../engine/coprocessor/handler.ts";
import * as tipb from "../../../engine/protocol/gen/tipb.ts";
import { EncodeType, ExecType, Executor } from "../../../engine/protocol/gen/tipb.ts";
import type { PagedQuery } from "../table/checks.ts";
import { SIMULATED_ZONE } from "../../kernel/machines/eval-ports.ts";
import { between, chance, pick, pickWeighted, type Random } from "../../base/random.ts";
import { decodeResult, encodePlan } from "../table/plans.ts";
import { Column, COLUMNS } from "./domains.ts";
import { evaluate, rowTexts, type Settings } from "./evaluation.ts";
import { aggregates, filter, firstRows, functions, integerAggregates } from "./executors.ts";
import { IDS, INDEX_RANGE, TABLE_ID, type TypedTable } from "./schema.ts";
import { analyzeIndex, analyzeTable, checksum } from "./statistics.ts";

const TYPES = COLUMNS.map(({ type }) => type);
const ID_TYPE = TYPES[Column.Id]!;
export const WARNS: number =
  EvalFlag.TruncateAsWarning | EvalFlag.IgnoreZeroInDate | EvalFlag.DivisionByZeroAsWarning;
const SQL_ERROR = ["an SQL error"];

type Draw = (random: Random, table: TypedTable) => PagedQuery;

const DRAWS: readonly (readonly [weight: number, draw: Draw])[] = [
  [10, tableQuery("functions", functions)],
  [3, tableQuery("a filter", filter)],
  [3, tableQuery("first rows", firstRows)],
  [3, tableQuery("aggregates", aggregates)],
  [1, tableQuery("integer aggregates", integerAggregates)],
  [1, indexEntries],
  [2, indexLookup],
  [1, analyzeTable],
  [1, analyzeIndex],
  [1, checksum],
];

export const drawTypedQuery: Draw = (random, table) => pickWeighted(random, DRAWS)(random, table);

function tableQuery(kind: string, drawExecutor: typeof functions): Draw {
  return (random, table) => {
    const [settings, scan] = [drawSettings(random), drawScan(random)];
    const contents = [...table.contents.values()];
    const { plan, model } = drawExecutor(
      random,
      (one) => evaluate(settings, TYPES, contents, one) === undefined,
    );
    const types = evaluate(settings, TYPES, [], plan)?.types ?? [];
    return {
      ...scan,
      kind,
      ranges: drawRanges(random, table),
      plan: encodePlan([tableScan(table, scan.descending), plan], types.length, {
        ...settings,
        collectExecutionSummaries: true,
      }),
      compare(data, pairs) {
        const rows = pairs.map(({ row }) => row);
        const result = decodeResult(data);
        const expected =
          model === undefined
            ? evaluate(settings, TYPES, rows, plan)
            : evaluate(settings, types, model(rows));
        return {
          found:
            result.error === undefined
              ? [...rowTexts(result, types), `${result.warningCount} warnings`]
              : SQL_ERROR,
          expected:
            expected === undefined
              ? SQL_ERROR
              : [...expected.rows, `${expected.warningCount} warnings`],
        };
      },
    };
  };
}

function indexEntries(random: Random, table: TypedTable): PagedQuery {
  const [settings, scan] = [drawSettings(random), drawScan(random)];
  const types = [TYPES[Column.Indexed]!, ID_TYPE, ID_TYPE, ID_TYPE];
  return {
    ...scan,
    kind: "restored index entries",
    ranges: [INDEX_RANGE],
    plan: encodePlan([indexScan(table, scan.descending)], types.length, settings),
    compare(data, pairs) {
      const rows = pairs.map(({ row }) => [
        row[Column.Indexed]!,
        row[Column.Id]!,
        row[Column.Id]!,
        TABLE_ID,
      ]);
      return {
        found: rowTexts(decodeResult(data), types),
        expected: evaluate(settings, types, rows)!.rows,
      };
    },
  };
}

/** Each entry must come back once: as its row, or as a handle that the client has to look up. */
function indexLookup(random: Random, table: TypedTable): PagedQuery {
  const [settings, scan] = [drawSettings(random), drawScan(random)];
  const executors = [
    indexScan(table, scan.descending),
    tableScan(table, false),
    Executor.make({ tp: ExecType.TypeIndexLookUp }),
  ];
  const intermediateOutputChannels = [{ executorIdx: 2, outputOffsets: [2] }];
  const sorted = (rows: readonly string[]): string[] => rows.toSorted((a, b) => (a < b ? -1 : 1));
  return {
    ...scan,
    kind: "an index lookup",
    ranges: [INDEX_RANGE],
    plan: encodePlan(executors, TYPES.length, { ...settings, intermediateOutputChannels }),
    compare(data, pairs) {
      const result = decodeResult(data);
      const { rows } = evaluate(
        settings,
        TYPES,
        pairs.map(({ row }) => row),
      )!;
      const unresolved = result.intermediateOutputs
        .flatMap((output) => rowTexts(output, [ID_TYPE]))
        .map((id) => rows.find((row) => row.startsWith(`${id} `)) ?? id);
      return { found: sorted([...rowTexts(result, TYPES), ...unresolved]), expected: sorted(rows) };
    },
  };
}

const drawSettings = (random: Random): Settings => ({
  flags: pick(random, [WARNS, WARNS, WARNS, EvalFlag.IgnoreTruncate, EvalFlag.InInsert]),
  sqlMode: pick(random, [0, 0, SqlMode.NoZeroDate | SqlMode.NoZeroInDate]),
  timeZoneName: pick(random, ["UTC", "", SIMULATED_ZONE]),
  timeZoneOffset: 19_800,
  encodeType: pick(random, [EncodeType.TypeChunk, EncodeType.TypeDefault]),
});

const drawScan = (random: Random): Pick<PagedQuery, "type" | "descending" | "pageRows"> => ({
  type: RequestType.Query,
  descending: chance(random, 300_000),
  pageRows: pick(random, [0, 4]),
});

function drawRanges(random: Random, table: TypedTable): readonly KeyRange[] {
  const gap = between(random, 1, IDS - 2);
  return [
    { start: table.keyOf(0), end: table.keyOf(gap) },
    { start: table.keyOf(between(random, gap, IDS - 1)), end: table.keyOf(IDS) },
  ];
}

const tableScan = ({ columns, primaryColumnIds }: TypedTable, desc: boolean): Executor =>
  Executor.make({
    tblScan: tipb.TableScan.make({ tableId: TABLE_ID, columns, primaryColumnIds, desc }),
  });

/** Produces the string, the id as an indexed column and as the handle, and the table's id. */
function indexScan({ columns: all, primaryColumnIds }: TypedTable, desc: boolean): Executor {
  const handle = all[Column.Id]!;
  const id = { ...handle, pkHandle: false };
  const columns = [all[Column.Indexed]!, id, handle, { ...id, columnId: ColumnId.PhysicalTable }];
  return Executor.make({
    tp: ExecType.TypeIndexScan,
    idxScan: tipb.IndexScan.make({ columns, primaryColumnIds, desc }),
  });
}
