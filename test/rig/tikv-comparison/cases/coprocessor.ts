/** Generated cases of queries and checksums over a small table with an index. */
import { orderedInt } from "../../../../engine/coprocessor/codec/table-keys.ts";
import { RequestType } from "../../../../engine/coprocessor/handler.ts";
import { MysqlType } from "../../../../engine/coprocessor/types/field-type.ts";
import * as tipb from "../../../../engine/protocol/gen/tipb.ts";
import {
  ExecType,
  Executor,
  Expr,
  ExprType,
  ScalarFuncSig,
} from "../../../../engine/protocol/gen/tipb.ts";
import {
  call,
  column,
  constant,
  encodePlan,
  fieldType,
  indexScan,
  limit,
  tableScan,
  topN,
  where,
} from "../../../../sim/workloads/table/plans.ts";
import { encodeRow, type Row } from "../../../../sim/workloads/table/schema.ts";
import { type Case, fixedCase, labelled, type Step, store, type StoreRequest } from "../steps.ts";
import type { Dice } from "./dice.ts";
import { LONG_TTL_MS, written } from "./requests.ts";

/** The executors above a scan and its selection. */
interface Top {
  readonly executors: readonly Executor[];
  readonly width: number;
  readonly isUnordered?: boolean;
}

const IDS = 24;
const CATEGORIES = 4;
const AMOUNTS = 64;
const TRANSACTIONS = 4;
const QUERIES = 16;
/** The column of the index scan that has the row's id, and that of the table scan. */
const ID_COLUMN = { index: 1, table: 0 };

/** The flags that TiDB sends for a `SELECT`. */
const SELECT_FLAGS = 482;

const DECIMAL = tipb.FieldType.make({ tp: MysqlType.NewDecimal, flen: 41 });

const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString("latin1");
const rowKey = (id: number): string => `@_r${orderedInt(id)}`;
const categoryKey = (category: number): string => `@_i${orderedInt(1)}\x03${orderedInt(category)}`;
const entryKey = ([id, category]: Row): string => `${categoryKey(category)}\x03${orderedInt(id)}`;

export function coprocessorCase(dice: Dice): Case {
  const writes = Array.from({ length: TRANSACTIONS }, (_, i) => transaction(dice, i));
  // A transaction without its commit leaves locks for the queries to meet.
  const steps = writes.flat().slice(0, dice.chance(0.3) ? -1 : undefined);
  for (let i = 0; i < QUERIES; i++) steps.push(dice.chance(0.15) ? checksum(dice) : query(dice));
  const setting = { part: "coprocessor", keyHead: "t", pastTimestamps: 100, isGenerated: true };
  return { ...setting, isBatched: dice.chance(0.3), script: steps.values() };
}

/** In a generated query, an error would depend on how many rows a store evaluates at once. */
export function queryErrors(): Case {
  const { MultiplyInt, ModIntSignedSigned } = ScalarFuncSig;
  const selecting = (label: string, predicate: Expr): Step => {
    const data = text(encodePlan([tableScan(), where(predicate)], 3, { flags: SELECT_FLAGS }));
    const ranges = [{ start: rowKey(0), end: rowKey(IDS) }];
    return labelled(
      label,
      store("Coprocessor", { startTs: "t2", tp: RequestType.Query, data, ranges }),
    );
  };
  const steps = [
    ...written(rowKey(1), 0, text(encodeRow([1, 0, 9], 0))),
    selecting(
      "with an overflow",
      call(MultiplyInt, call(MultiplyInt, column(2), constant(2 ** 52)), constant(512)),
    ),
    selecting("with a remainder by 0", call(ModIntSignedSigned, column(2), column(1))),
    labelled("of an unknown type", store("Coprocessor", { startTs: "t2", tp: 1 })),
  ];
  return fixedCase("coprocessor", steps, { keyHead: "t" });
}

function transaction(dice: Dice, number: number): Step[] {
  const ids = dice.shuffled([...Array(IDS).keys()]).slice(0, dice.between(1, IDS / 2));
  const mutations = ids.flatMap((id) => {
    const row: Row = [id, id % CATEGORIES, dice.between(0, AMOUNTS - 1)];
    if (dice.chance(0.2)) return [rowKey(id), entryKey(row)].map((key) => ({ op: "Del", key }));
    const value = text(encodeRow(row, dice.pick([0, 5, 300])));
    return [
      { op: "Put", key: rowKey(id), value },
      { op: "Put", key: entryKey(row), value: "0" },
    ];
  });
  const keys = mutations.map(({ key }) => key);
  const startVersion = `t${2 * number}`;
  return [
    store("KvPrewrite", { mutations, primaryLock: keys[0], startVersion, lockTtl: LONG_TTL_MS }),
    store("KvCommit", { keys, startVersion, commitVersion: `t${2 * number + 1}` }),
  ];
}

function snapshot(dice: Dice): StoreRequest<"Coprocessor"> {
  const last = [`t${2 * TRANSACTIONS - 2}`];
  const context = dice.pick([
    {},
    {},
    { resolvedLocks: last },
    { committedLocks: last },
    { isolationLevel: "RC" },
  ]);
  return { context, startTs: `t${dice.between(TRANSACTIONS - 1, 2 * TRANSACTIONS + 2)}` };
}

function checksum(dice: Dice): Step {
  const ranges = dice.chance(0.5) ? rowRanges(dice) : indexRanges(dice);
  return store("Coprocessor", { ...snapshot(dice), tp: RequestType.Checksum, ranges });
}

function query(dice: Dice): Step {
  const source = dice.pick(["table", "table", "index"]);
  const columns = source === "table" ? 3 : 2;
  const isDescending = dice.chance(0.4);
  const scan = source === "table" ? tableScan(isDescending) : indexScan(isDescending);
  const selection = dice.chance(0.6) ? [where(condition(dice, columns, 2))] : [];
  const { executors, width, isUnordered } = top(dice, columns, ID_COLUMN[source]);
  const plan = encodePlan([scan, ...selection, ...executors], width, {
    flags: SELECT_FLAGS,
    // In a chunk, equal decimals may have different bytes.
    encodeType:
      !executors.some(({ aggregation: grouping }) => grouping) && dice.chance(0.3)
        ? tipb.EncodeType.TypeChunk
        : tipb.EncodeType.TypeDefault,
  });
  const ranges = source === "table" ? rowRanges(dice) : indexRanges(dice);
  const request = { ...snapshot(dice), tp: RequestType.Query, data: text(plan), ranges };
  return store("Coprocessor", request, isUnordered ? { unorderedWidth: width } : {});
}

/** Ascending ranges, of which some are points. */
function rowRanges(dice: Dice): { start: string; end: string }[] {
  const longest = dice.pick([1, 6, IDS]);
  const ranges = [];
  for (let from = dice.between(0, 3); from < IDS && ranges.length < 4;) {
    const to = from + dice.between(1, longest);
    ranges.push({ start: rowKey(from), end: rowKey(to) });
    from = to + dice.between(0, 4);
  }
  return ranges;
}

const indexRanges = (dice: Dice): { start: string; end: string }[] =>
  dice
    .some([...Array(CATEGORIES).keys()])
    .map((category) => ({ start: categoryKey(category), end: categoryKey(category + 1) }));

function condition(dice: Dice, columns: number, depth: number): Expr {
  const { LogicalAnd, LogicalOr, UnaryNotInt, InInt, GEInt, LTInt, EQInt, NEInt } = ScalarFuncSig;
  const inner = (): Expr => condition(dice, columns, depth - 1);
  if (depth > 0 && dice.chance(0.3))
    return call(dice.pick([LogicalAnd, LogicalOr]), inner(), inner());
  if (depth > 0 && dice.chance(0.1)) return call(UnaryNotInt, inner());
  const small = (): Expr => constant(dice.between(0, IDS));
  if (dice.chance(0.2)) return call(InInt, operand(dice, columns), small(), small(), small());
  return call(dice.pick([GEInt, GEInt, LTInt, EQInt, NEInt]), operand(dice, columns), small());
}

/** A remainder by 0 gives NULL. */
function operand(dice: Dice, columns: number): Expr {
  const { PlusInt, MinusInt, ModIntSignedSigned } = ScalarFuncSig;
  const any = (): Expr => column(dice.between(0, columns - 1));
  return dice.chance(0.3)
    ? call(dice.pick([PlusInt, MinusInt, ModIntSignedSigned]), any(), any())
    : any();
}

function top(dice: Dice, columns: number, idColumn: number): Top {
  // A limit of 0 ends TiKV's process.
  const count = dice.between(1, 8);
  const by = (expr: Expr): tipb.ByItem => ({ expr, desc: dice.chance(0.5) });
  switch (dice.pick(["rows", "limit", "top", "hash", "hash", "stream"])) {
    case "rows":
      return { executors: [], width: columns };
    case "limit":
      return { executors: [limit(count)], width: columns };
    case "top": {
      const orderBy = [by(operand(dice, columns)), by(column(idColumn))];
      return { executors: [topN(column(0), count, { orderBy })], width: columns };
    }
    case "hash":
      return { ...aggregation(dice, columns, ExecType.TypeAggregation), isUnordered: true };
    case "stream":
      return aggregation(dice, columns, ExecType.TypeStreamAgg);
  }
}

function aggregation(dice: Dice, columns: number, tp: ExecType): Top {
  const { Count, Sum, Min, Max, First, Agg_BitXor } = ExprType;
  const aggFunc = dice.some([Count, Sum, Min, Max, First, Agg_BitXor]).map((kind) =>
    Expr.make({
      tp: kind,
      children: [operand(dice, columns)],
      fieldType: kind === Sum ? DECIMAL : fieldType,
    }),
  );
  const groupBy = Array.from({ length: dice.between(0, 2) }, () => operand(dice, columns));
  const executors = [Executor.make({ tp, aggregation: { aggFunc, groupBy } })];
  return { executors, width: aggFunc.length + groupBy.length };
}
