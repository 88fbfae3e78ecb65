/** Bounds a listing by rows and bytes, and gives the cursor at which the next call continues. */
import { hex, Key } from "../../../engine/base/bytes.ts";
import { MAX_TIMESTAMP } from "../../../engine/base/timestamp.ts";
import { refuse } from "../../common/numbers.ts";
import { note } from "./output.ts";
import type { OutputFlags } from "./output.ts";

/** The first row that was not listed. `ts` is 0 where no timestamp applies. */
export interface Cursor {
  readonly ts: bigint;
  readonly key: Key;
}

export interface PageFlags extends OutputFlags {
  readonly limit: number;
  readonly cursor?: Cursor;
}

export const MAX_LIMIT = 100_000;
export const MAX_PAGE_BYTES: number = 8 << 20;

export const keyFromHex = (digits: string): Key =>
  Key(Buffer.from(digits, "hex").toString("latin1"));

/** Needs no quoting in a shell. */
export const formatCursor = ({ ts, key }: Cursor): string => `${ts}:${hex(key)}`;

export function parseCursor(text: string): Cursor {
  const [, ts, key = ""] = /^(\d{1,20}):([0-9a-f]*)$/.exec(text) ?? [];
  if (ts === undefined || BigInt(ts) > MAX_TIMESTAMP || key.length % 2 !== 0) {
    return refuse("a cursor that this command has printed");
  }
  return { ts: BigInt(ts), key: keyFromHex(key) };
}

export async function takePage<Row>(
  source: AsyncIterable<Row> | Iterable<Row>,
  limit: number,
  bytesOf: (row: Row) => number,
  cursorAt: (row: Row) => Cursor,
): Promise<{ readonly rows: readonly Row[]; readonly cursor: string | null }> {
  const rows: Row[] = [];
  let bytes = 0;
  for await (const row of source) {
    if (rows.length === limit || bytes >= MAX_PAGE_BYTES) {
      return { rows, cursor: formatCursor(cursorAt(row)) };
    }
    rows.push(row);
    bytes += bytesOf(row);
  }
  return { rows, cursor: null };
}

export function notePage(
  flags: PageFlags,
  what: string,
  rows: number,
  cursor: string | null,
): void {
  if (cursor !== null) note(flags, `more ${what}: repeat the command with --cursor ${cursor}`);
  else if (rows === 0) note(flags, `no ${what}`);
}
