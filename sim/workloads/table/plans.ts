/** Coprocessor plans over the table, whose results are rows of integers. */
import { assert } from "../../../engine/base/assert.ts";
import { type Key, keyToBytes } from "../../../engine/base/bytes.ts";
import { readVarint, varintEnd } from "../../../engine/coprocessor/codec/numbers.ts";
import { orderedInt } from "../../../engine/coprocessor/codec/table-keys.ts";
import { MysqlType } from "../../../engine/coprocessor/types/field-type.ts";
import * as tipb from "../../../engine/protocol/gen/tipb.ts";
import { ExecType, Executor, Expr, ExprType } from "../../../engine/protocol/gen/tipb.ts";
import { TABLE_ID } from "./schema.ts";

export const fieldType: tipb.FieldType = tipb.FieldType.make({ tp: MysqlType.LongLong });

const columnsOf = (...ids: number[]): tipb.ColumnInfo[] =>
  ids.map((columnId) =>
    tipb.ColumnInfo.make({ columnId, tp: MysqlType.LongLong, pkHandle: columnId === 1 }),
  );

const leaf = (tp: ExprType, value: number): Expr =>
  Expr.make({ tp, val: keyToBytes(orderedInt(value) as Key), fieldType });

export const column = (offset: number): Expr => leaf(ExprType.ColumnRef, offset);
export const constant = (value: number): Expr => leaf(ExprType.Int64, value);
export const call = (sig: tipb.ScalarFuncSig, ...children: Expr[]): Expr =>
  Expr.make({ tp: ExprType.ScalarFunc, sig, children, fieldType });

/** Produces id, category and amount. */
export const tableScan = (desc: boolean = false, tableId: number = TABLE_ID): Executor =>
  Executor.make({
    tblScan: tipb.TableScan.make({ tableId, columns: columnsOf(1, 2, 3), desc }),
  });

/** Produces category and id. */
export const indexScan = (desc: boolean = false): Executor =>
  Executor.make({
    tp: ExecType.TypeIndexScan,
    idxScan: tipb.IndexScan.make({ columns: columnsOf(2, 1), desc }),
  });

export const where = (condition: Expr): Executor =>
  Executor.make({ tp: ExecType.TypeSelection, selection: { conditions: [condition] } });

export const limit = (count: number, more: Partial<tipb.Limit> = {}): Executor =>
  Executor.make({
    tp: ExecType.TypeLimit,
    limit: tipb.Limit.make({ limit: BigInt(count), ...more }),
  });

export const topN = (expr: Expr, count: number, more: Partial<tipb.TopN> = {}): Executor =>
  Executor.make({
    tp: ExecType.TypeTopN,
    topN: tipb.TopN.make({ orderBy: [{ expr, desc: false }], limit: BigInt(count), ...more }),
  });

export function encodePlan(
  executors: readonly Executor[],
  width: number,
  more: Partial<tipb.DAGRequest> = {},
): Uint8Array {
  const outputOffsets = Array.from({ length: width }, (_, offset) => offset);
  return tipb.DAGRequest.encode(tipb.DAGRequest.make({ executors, outputOffsets, ...more }));
}

export function decodeResult(data: Uint8Array): tipb.SelectResponse {
  const decoded = tipb.SelectResponse.decode(data);
  assert(decoded.ok, "the result of a query is a SelectResponse");
  return decoded.value;
}

export function rowsOf({ chunks }: Pick<tipb.SelectResponse, "chunks">, width: number): number[][] {
  const rows: number[][] = [];
  for (const { rowsData } of chunks) {
    for (let at = 0, cell = 0; at < rowsData.length; at = varintEnd(rowsData, at + 1), cell++) {
      if (cell % width === 0) rows.push([]);
      rows.at(-1)!.push(Number(readVarint(rowsData, at + 1)));
    }
  }
  return rows;
}
