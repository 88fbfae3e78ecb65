/** Reads the rows of a CSV file, with the numbers of their lines. */
import { isUtf8 } from "node:buffer";
import { finished } from "node:stream/promises";
import { CsvError, Parser } from "csv-parse";
import { usage } from "../../ctl/live/input.ts";
import { type Block, MAX_TEXT_BYTES, NOT_UTF8 } from "../reader.ts";

export interface CsvRow {
  /** Its first line. A quoted cell may have line breaks. */
  readonly line: number;
  readonly cells: readonly string[];
}

export interface Dialect {
  readonly delimiter: string;
  /** Whether spaces after a delimiter are layout, because the header has them. */
  readonly isSpaced: boolean;
}

const DELIMITERS = [",", ";", "\t", "|"];
const LINE_BREAK = /\r\n|\r|\n/g;
const QUOTING = 'a cell with a quotation mark must be in quotation marks, and double its own ("")';
const PROBLEMS: Readonly<Record<string, string>> = {
  CSV_QUOTE_NOT_CLOSED: "a quotation mark is not closed, or the file is cut off",
  CSV_MAX_RECORD_SIZE: `a row has more than ${MAX_TEXT_BYTES >> 20} MiB, or a quotation mark is not closed`,
  CSV_INVALID_CLOSING_QUOTE: QUOTING,
  INVALID_OPENING_QUOTE: QUOTING,
};

/** Collects rows instead of streaming them, which would lose those before an error. */
class RowParser extends Parser {
  rows: CsvRow[] = [];
  /** That of the next row. */
  line = 1;

  override push(cells: readonly string[] | null): boolean {
    if (cells === null) return super.push(null);
    // Spreadsheets save an empty row as delimiters.
    if (cells.some((cell) => cell.trim() !== "")) this.rows.push({ line: this.line, cells });
    this.line += 1;
    for (const cell of cells)
      if (cell.includes("\n") || cell.includes("\r")) this.line += cell.match(LINE_BREAK)!.length;
    return true;
  }
}

/** The delimiter is the one that divides the header's line into the most cells. */
export function dialectOf(header: string): Dialect {
  const unquoted = header.replaceAll(/"[^"]*"/g, "x");
  const cellsWith = (delimiter: string): string[] => unquoted.split(delimiter);
  const delimiter = DELIMITERS.reduce((a, b) =>
    cellsWith(b).length > cellsWith(a).length ? b : a,
  );
  const later = cellsWith(delimiter).slice(1);
  return { delimiter, isSpaced: later.length > 0 && later.every((cell) => cell.startsWith(" ")) };
}

/** Without blank rows. */
export async function* csvRows(
  blocks: AsyncIterable<Block>,
  { delimiter, isSpaced }: Dialect,
): AsyncGenerator<readonly CsvRow[]> {
  const parser = new RowParser({
    bom: true,
    delimiter,
    ltrim: isSpaced,
    max_record_size: MAX_TEXT_BYTES,
    record_delimiter: ["\r\n", "\n", "\r"],
    relax_column_count: true,
  });
  const ended = finished(parser.resume()).then(
    () => undefined,
    (error: unknown) => error,
  );
  let error: unknown;
  for await (const block of blocks) {
    checkUtf8(block);
    error = await new Promise((resolve) => parser.write(block.content, resolve));
    if (error) break;
    yield parser.rows.splice(0);
  }
  if (!error) parser.end();
  error = await ended;
  yield parser.rows;
  if (error instanceof CsvError)
    usage(`line ${parser.line}: ${PROBLEMS[error.code] ?? error.message}`);
  if (error !== undefined) throw error as Error;
}

function checkUtf8({ line, content }: Block): void {
  if (isUtf8(content)) return;
  const lines = content.toString("latin1").split(LINE_BREAK);
  const bad = lines.findIndex((text) => !isUtf8(Buffer.from(text, "latin1")));
  usage(`line ${line + bad}: ${NOT_UTF8} (in Excel, as "CSV UTF-8")`);
}
