/** Prints a command's result, as tables for people or as one JSON object. */
import type { EncodingFlags } from "../../common/bytes.ts";
import { printable, printableJson } from "../../../runtime/printable.ts";
import { likelyTupleText } from "../../../engine/base/tuple-text.ts";
import type { Key } from "../../../engine/base/bytes.ts";
import { tableLines } from "../../../engine/base/text-table.ts";

export interface OutputFlags {
  readonly json?: true;
}

export type Columns<Row> = Readonly<Record<string, (row: Row) => string | number | bigint>>;

const MAX_WIDTH = 48;

export function print(flags: OutputFlags, result: object, lines: () => readonly string[]): void {
  const output = flags.json === true ? [printableJson(result)] : lines().map(printable);
  process.stdout.write(output.map((line) => `${line}\n`).join(""));
}

/** A remark for people, which a pipe does not get. */
export function note(flags: OutputFlags, text: string): void {
  if (flags.json !== true) process.stderr.write(`${text}\n`);
}

/** The default encoding prints the bytes of tuples, as scripts expect. */
export function noteTuples(flags: OutputFlags & EncodingFlags, keys: readonly Key[]): void {
  if (flags.encoding === "escaped" && keys.some((key) => likelyTupleText(key) !== undefined))
    note(flags, "some keys are tuples: --encoding tuple shows their parts");
}

/** Empty without rows. */
export function table<Row>(rows: readonly Row[], columns: Columns<Row>): readonly string[] {
  if (rows.length === 0) return [];
  const names = Object.keys(columns);
  const cells = rows.map((row) => names.map((name) => printable(String(columns[name]!(row)))));
  return tableLines(names, cells, { maxWidth: MAX_WIDTH });
}
