/** The names of table files. */
import { assert } from "../../base/assert.ts";
import type { FileName } from "../disk.ts";

const DIGITS = 16;
const NAME = /^table-(\d{16})$/;

/** The file name of a table. Names sort like table numbers. */
export function tableFile(number: number): FileName {
  assert(Number.isSafeInteger(number) && number >= 0, "a table's number is a safe integer");
  return `table-${String(number).padStart(DIGITS, "0")}`;
}

/** The table number in a file name; undefined for any other kind of file. */
export function tableNumber(file: FileName): number | undefined {
  const digits = NAME.exec(file)?.[1];
  return digits === undefined ? undefined : Number(digits);
}
