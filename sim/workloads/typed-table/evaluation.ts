/**
 * The reference for typed queries: the executors run once over the values that were written, with
 * no storage, row decoder, slice or page. Results are compared as rows of encoded cells.
 */
import { hex } from "../../../engine/base/bytes.ts";
import { datumEnd } from "../../../engine/coprocessor/codec/datum.ts";
import { Batch } from "../../../engine/coprocessor/executors/batch.ts";
import { fixedSizeOf, Output } from "../../../engine/coprocessor/executors/output.ts";
import { executorOf } from "../../../engine/coprocessor/executors/plan.ts";
import type { Scope } from "../../../engine/coprocessor/executors/scope.ts";
import type { Steps } from "../../../engine/coprocessor/evaluation/budget.ts";
import { evalContext } from "../../../engine/coprocessor/evaluation/context.ts";
import { Meter } from "../../../engine/coprocessor/meter.ts";
import { convertZone, type Time } from "../../../engine/coprocessor/time/time.ts";
import { requestZone, UTC } from "../../../engine/coprocessor/evaluation/zone.ts";
import { SqlError } from "../../../engine/coprocessor/types/errors.ts";
import { type FieldType, MysqlType } from "../../../engine/coprocessor/types/field-type.ts";
import {
  type DAGRequest,
  EncodeType,
  type Executor,
  type IntermediateOutput,
} from "../../../engine/protocol/gen/tipb.ts";
import { SIMULATED_PORTS } from "../../kernel/machines/eval-ports.ts";
import type { Row } from "./schema.ts";

/** Any time well within the range of TIMESTAMP. Results do not depend on which. */
const NOW_MS = 1_700_000_000_000;
const { offload: _, ...INLINE_PORTS } = SIMULATED_PORTS;

export type Settings = Pick<
  DAGRequest,
  "flags" | "sqlMode" | "timeZoneName" | "timeZoneOffset" | "encodeType"
>;

export interface Evaluated {
  readonly types: readonly FieldType[];
  readonly rows: readonly string[];
  readonly warningCount: number;
}

/** Undefined after an SQL error. Which row's error comes first depends on the batches. */
export function evaluate(
  settings: Settings,
  types: readonly FieldType[],
  rows: readonly Row[],
  plan?: Executor,
): Evaluated | undefined {
  const zone = requestZone(settings.timeZoneName, settings.timeZoneOffset, SIMULATED_PORTS.zones)!;
  const context = evalContext(INLINE_PORTS, { ...settings, zone, nowMs: NOW_MS });
  const scope: Scope = { types, context, meter: new Meter(Infinity) };
  const input = new Batch(0).reset(rows.length);
  for (const [i, { tp }] of types.entries()) {
    const values = rows.map((row) => row[i]!);
    input.columns.push(
      tp === MysqlType.Timestamp
        ? values.map((time) => time && convertZone(time as Time, UTC, zone))
        : values,
    );
  }
  try {
    const executor = plan && executorOf(scope, plan);
    const result = { ...scope, types: executor?.types ?? types };
    const output = new Output(result, [...result.types.keys()], settings.encodeType);
    const flush = (): Batch | undefined => executor?.flush && completed(executor.flush());
    let batch =
      executor === undefined || rows.length === 0 ? input : completed(executor.push(input));
    for (batch ??= flush(); batch !== undefined; batch = flush()) completed(output.add(batch));
    return {
      types: result.types,
      rows: rowTexts(output, result.types),
      warningCount: context.warningCount,
    };
  } catch (error) {
    if (error instanceof SqlError) return undefined;
    throw error;
  }
}

function completed<T>(steps: Steps<T>): T {
  for (;;) {
    const next = steps.next();
    if (next.done === true) return next.value;
  }
}

/** Each row as its cells in hexadecimal, separated by spaces. */
export function rowTexts(
  { chunks, encodeType }: IntermediateOutput,
  types: readonly FieldType[],
): string[] {
  const split = encodeType === EncodeType.TypeChunk ? splitColumns : splitDatums;
  return chunks.flatMap(({ rowsData }) => split(rowsData, types).map((cells) => cells.join(" ")));
}

function splitDatums(bytes: Uint8Array, types: readonly FieldType[]): string[][] {
  const rows: string[][] = [];
  let at = 0;
  const next = (): string => hex(bytes.subarray(at, (at = datumEnd(bytes, at, bytes.length))));
  while (at < bytes.length) rows.push(types.map(next));
  return rows;
}

function splitColumns(bytes: Uint8Array, types: readonly FieldType[]): string[][] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const rows = Array.from({ length: view.getUint32(0, true) }, (): string[] => []);
  let at = 0;
  for (const size of types.map(fixedSizeOf)) {
    const hasNulls = view.getUint32(at + 4, true) > 0;
    const bitmap = at + 8;
    const offsets = bitmap + (hasNulls ? (rows.length + 7) >> 3 : 0);
    const startOf = (i: number): number =>
      offsets +
      (size === undefined
        ? 8 * (rows.length + 1) + view.getUint32(offsets + 8 * i, true)
        : size * i);
    for (const [i, row] of rows.entries()) {
      const isNull = hasNulls && (bytes[bitmap + (i >> 3)]! & (1 << (i & 7))) === 0;
      row.push(isNull ? "NULL" : hex(bytes.subarray(startOf(i), startOf(i + 1))));
    }
    at = startOf(rows.length);
  }
  return rows;
}
