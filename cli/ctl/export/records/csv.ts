/** Reads the rows of a CSV file, with the numbers of their lines. */
import { finished } from "node:stream/promises";
import { CsvError, Parser } from "csv-parse";
import { usage } from "../../live/input.ts";
import { type Block, MAX_TEXT_BYTES } from "../reader.ts";
import type { SourceFlags } from "./options.ts";

export interface CsvRow {
  /** The line on which the row begins. A row spans several if a quoted cell has line breaks. */
  readonly line: number;
  readonly hasLineBreak: boolean;
  readonly cells: readonly string[];
  /** Which cells were in quotation marks. Undefined if none was. */
  readonly quoted: readonly boolean[] | undefined;
}

export interface Dialect {
  readonly delimiter: string;
  /** Whether spaces after a delimiter are layout, because the header has them. */
  readonly isSpaced: boolean;
  /** Tools differ in how they quote between tabs or bars, so there only the user can say. */
  readonly quoting: NonNullable<SourceFlags["quoting"]> | "unknown";
}

export const CHOOSE_QUOTING =
  "add --quoting csv if cells may be in quotation marks, --quoting backslash for PostgreSQL's text format, or --quoting none";
const DELIMITERS = [",", ";", "\t", "|"];
/** An empty cell has no bytes, but takes memory. */
const MAX_CELLS = 1 << 18;
/** The limits are checked after so many bytes. */
const SLICE_BYTES = 128 << 10;
/** As in `\u0001`. */
const ESCAPE_BYTES = 6;
const TOO_LARGE = `a row has more than ${MAX_TEXT_BYTES >> 20} MiB, or a quotation mark is not closed`;
const IF_PLAIN = "; if quotation marks are ordinary characters, add --quoting none";
const QUOTING = `a cell with a quotation mark must be in quotation marks, and double its own ("")${IF_PLAIN}`;
const PROBLEMS: Readonly<Record<string, string>> = {
  CSV_QUOTE_NOT_CLOSED: `a quotation mark is not closed, or the file is cut off${IF_PLAIN}`,
  CSV_INVALID_CLOSING_QUOTE: QUOTING,
  INVALID_OPENING_QUOTE: QUOTING,
};

/** Collects rows instead of streaming them, which would lose those before an error. */
class RowParser extends Parser {
  /** The cells of the unfinished row. No option of the parser limits their number. */
  declare readonly state: { readonly record: readonly string[] };
  readonly rows: CsvRow[] = [];
  /** The bytes that were written since the last row ended, but for up to one slice. */
  unfinishedBytes = 0;
  readonly #dialect: Dialect;
  /** Which cells of the unfinished row were in quotation marks, if the parser tells that. */
  readonly #quoted: boolean[] | undefined;
  #linesOfRows = 0;

  constructor(dialect: Dialect) {
    // `raw` keeps only the first byte of a wide space that the parser trims, so it misleads there.
    const quoted: boolean[] | undefined =
      dialect.isSpaced && dialect.quoting === "csv" ? [] : undefined;
    super({
      bom: true,
      ...(quoted && { cast: (cell, { quoting }) => (quoted.push(quoting), cell) }),
      delimiter: dialect.delimiter,
      ltrim: dialect.isSpaced,
      quote: dialect.quoting === "csv" ? '"' : false,
      raw: dialect.quoting === "csv" && quoted === undefined,
      record_delimiter: ["\r\n", "\n", "\r"],
      relax_column_count: true,
      skip_empty_lines: true,
    });
    this.#dialect = dialect;
    this.#quoted = quoted;
  }

  /** The line on which the next row begins. */
  get line(): number {
    return 1 + this.#linesOfRows + this.info.empty_lines;
  }

  override push(
    row: string[] | { readonly record: string[]; readonly raw: string } | null,
  ): boolean {
    if (row === null) return super.push(null);
    const cells = Array.isArray(row) ? row : row.record;
    let quoted = this.#quoted?.splice(0);
    if (quoted?.includes(true) === false) quoted = undefined;
    if (!Array.isArray(row) && row.raw.includes('"'))
      quoted = quotedCells(row.raw, cells, this.#dialect);
    const breaks =
      quoted === undefined ? 0 : cells.reduce((sum, cell) => sum + lineBreaksIn(cell), 0);
    // Spreadsheets save an empty row as delimiters.
    if (
      quoted !== undefined ||
      cells.length > MAX_CELLS ||
      cells.some((cell) => cell.trim() !== "")
    )
      this.rows.push({ line: this.line, hasLineBreak: breaks > 0, cells, quoted });
    this.#linesOfRows += 1 + breaks;
    this.unfinishedBytes = 0;
    // The parser builds a costly error for each row of another length than its first.
    (this.info as { records: number }).records = 0;
    return true;
  }
}

/** A header shows the delimiter, as the one that divides it into the most cells. */
export function dialectOf(firstLine: string, flags: SourceFlags): Dialect {
  const header = flags.columns === undefined ? firstLine.replaceAll(/"[^"]*"/g, "x") : "";
  const cellsWith = (delimiter: string): string[] => header.split(delimiter);
  const given = flags.delimiter?.replace(/^(tab|\\t)$/, "\t");
  if (given !== undefined && !/^[^"\\\r\n]$/.test(given))
    usage(
      "--delimiter needs one character other than a quotation mark or a backslash, or the word tab",
    );
  const delimiter =
    given ??
    DELIMITERS.reduce(
      (a, b) => (cellsWith(b).length > cellsWith(a).length ? b : a),
      flags.quoting === "backslash" ? "\t" : ",",
    );
  const later = cellsWith(delimiter).slice(1);
  return {
    delimiter,
    isSpaced: delimiter !== "\t" && later.length > 0 && later.every((cell) => cell.startsWith(" ")),
    quoting: flags.quoting ?? (delimiter === "\t" || delimiter === "|" ? "unknown" : "csv"),
  };
}

/** Without blank rows. */
export async function* csvRows(
  blocks: AsyncIterable<Block>,
  dialect: Dialect,
): AsyncGenerator<readonly CsvRow[]> {
  const parser = new RowParser(dialect);
  const ended = finished(parser.resume()).then(
    () => undefined,
    (error: unknown) => error,
  );
  let error: unknown;
  for await (const slice of slicesOf(blocks)) {
    parser.unfinishedBytes += slice.length;
    error = await new Promise((resolve) => parser.write(slice, resolve));
    if (error) break;
    yield checked(parser.rows.splice(0));
    checkCells(parser.line, parser.state.record);
    if (parser.unfinishedBytes > MAX_TEXT_BYTES) usage(`line ${parser.line}: ${TOO_LARGE}`);
  }
  if (!error) parser.end();
  error = await ended;
  yield checked(parser.rows);
  if (error instanceof CsvError)
    usage(`line ${parser.line}: ${PROBLEMS[error.code] ?? error.message}`);
  if (error !== undefined) throw error as Error;
}

function checkCells(line: number, { length }: readonly string[]): void {
  if (length > MAX_CELLS) usage(`line ${line}: a row has more than ${MAX_CELLS} cells`);
}

/** Escapes take several times their size in memory, so the limit counts them as JSON may. */
function checked(rows: readonly CsvRow[]): readonly CsvRow[] {
  for (const { line, cells } of rows) {
    checkCells(line, cells);
    let size = cells.reduce((sum, { length }) => sum + length, 0);
    if (size * ESCAPE_BYTES <= MAX_TEXT_BYTES) continue;
    for (const cell of cells)
      for (let at = 0; at < cell.length; at++)
        if (cell[at]! < " " || cell[at] === "\\") size += ESCAPE_BYTES - 1;
    if (size > MAX_TEXT_BYTES) usage(`line ${line}: ${TOO_LARGE}`);
  }
  return rows;
}

async function* slicesOf(blocks: AsyncIterable<Block>): AsyncGenerator<Buffer> {
  for await (const { content } of blocks)
    for (let at = 0; at < content.length; at += SLICE_BYTES)
      yield content.subarray(at, at + SLICE_BYTES);
}

/** The parser's `cast` would tell this too, but makes it several times slower. */
function quotedCells(raw: string, cells: readonly string[], { delimiter }: Dialect): boolean[] {
  // The text begins with the blank lines before the row.
  let at = raw.search(/[^\r\n]/);
  return cells.map((cell) => {
    const isQuoted = raw[at] === '"';
    at += cell.length + delimiter.length + (isQuoted ? 2 + countOf('"', cell) : 0);
    return isQuoted;
  });
}

export const lineBreaksIn = (text: string): number =>
  countOf("\n", text) + (text.includes("\r") ? countOf("\r", text) - countOf("\r\n", text) : 0);

function countOf(part: string, text: string): number {
  let count = 0;
  for (let at = text.indexOf(part); at >= 0; at = text.indexOf(part, at + 1)) count += 1;
  return count;
}
