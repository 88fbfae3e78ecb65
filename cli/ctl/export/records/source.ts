/** Reads a user's CSV or JSON Lines, and encodes each record as the collection would store it. */
import { isUtf8 } from "node:buffer";
import { encodeRecord } from "../../../../client/core/collections/changes.ts";
import { differences, findFields, type Path } from "../../../../client/typed/fields.ts";
import { type Issue, pathOf } from "../../../../client/typed/schema.ts";
import { CommandError, EXIT } from "../../../common/failure.ts";
import { BadField } from "../../../collections/exact-json.ts";
import type { LoadedCollection } from "../../../collections/load.ts";
import { usage } from "../../live/input.ts";
import {
  type Batches,
  batchesOf,
  type Block,
  blocksOf,
  type Chunks,
  LineError,
  type NumberedPair,
  parsedLines,
} from "../reader.ts";
import { checkKeySize, isFields } from "../record.ts";
import { BadLines, columnsText, optionText, problemText } from "./bad-lines.ts";
import { Columns } from "./columns.ts";
import { csvRows, dialectOf, lineBreaksIn } from "./csv.ts";
import { JsonLines } from "./json-lines.ts";
import { CSV_FLAGS, type Mapping, mappingOf, type Row, type SourceFlags } from "./options.ts";
import { checkChanges } from "./schema-changes.ts";

/** Files that are no text, by their first bytes in hex. */
const BINARY_FILES: readonly (readonly [string, string])[] = [
  ["504b0304", "a workbook or a ZIP archive: save its sheet as CSV"],
  ["d0cf11e0", "a workbook: save its sheet as CSV"],
  ["1f8b", "compressed with gzip: decompress it"],
];
/** With more names than these, the values are maps, and have no generated fields. */
const MAX_GIVEN_FIELDS = 1024;
/** So much of the first line shows the format and the delimiter. */
const SAMPLE_BYTES = 256 << 10;

export class Source {
  readonly bad: BadLines = new BadLines();
  readonly #mapping: Mapping;
  readonly #path: string;
  /** The top-level fields that some record of the file has. */
  readonly #given = new Set<string>();
  /** Undefined for JSON. */
  #columns: Columns | undefined;

  constructor(loaded: LoadedCollection, path: string, flags: SourceFlags) {
    this.#mapping = mappingOf(loaded, flags);
    this.#path = path;
  }

  /** Leaves out the lines that it adds to `bad`. */
  readonly parse = (chunks: Chunks): Batches =>
    batchesOf(this.#pairs(checkedBlocks(blocksOf(chunks, this.#mapping.flags.charset))));

  /** Such as "line 7, column code". By default it names the key. */
  place(line: number, names: readonly string[] = this.#mapping.keyFields ?? []): string {
    if (names.length === 0) return `line ${line}`;
    const given = names.map((name) => this.#columns?.givenName(name) ?? name);
    return `line ${line}, ${columnsText(given, this.#columns ? "column" : "field")}`;
  }

  /** Whether a value of the file equals a stored one, but for what the schema has generated. */
  isEqual(value: unknown, stored: unknown): boolean {
    return differences(value, stored).every(
      ([name]) =>
        typeof name === "string" &&
        this.#given.size < MAX_GIVEN_FIELDS &&
        !this.#given.has(name) &&
        this.#mapping.fields.isGenerated(name),
    );
  }

  async *#pairs(blocks: AsyncGenerator<Block>): AsyncGenerator<readonly NumberedPair[]> {
    const skipped: Block[] = [];
    let firstLine: string | undefined;
    while (firstLine === undefined) {
      const next = await blocks.next();
      if (next.done === true) return;
      skipped.push(next.value);
      const { content } = next.value;
      firstLine = /^.*\S.*/m.exec(content.toString("utf8", 0, SAMPLE_BYTES))?.[0];
      if (content.length > SAMPLE_BYTES) firstLine ??= "";
    }
    async function* all(): AsyncGenerator<Block> {
      yield* skipped.splice(0);
      yield* blocks;
    }
    const { flags } = this.#mapping;
    if (firstLine.includes("\0") && flags.columns === undefined)
      usage("the file is not UTF-8 text: if it is UTF-16, add --charset utf-16le");
    const ofCsv = CSV_FLAGS.find((name) => flags[name] !== undefined);
    if (flags.columns !== undefined || !isJsonFile(this.#path, firstLine.trim())) {
      yield* this.#ofCsv(all(), firstLine);
      return;
    }
    if (firstLine.trim().startsWith("["))
      usage("the file is a JSON array: put one record on each line, as jq -c '.[]' does");
    if (ofCsv !== undefined) usage(`--${ofCsv} is for CSV, and the file has JSON Lines`);
    const lines = new JsonLines(this.#mapping);
    let isGood = false;
    yield* parsedLines(all(), (text, line) =>
      this.bad.attempt(line, () => {
        const pair = this.#pairOf(line, () => lines.rowOf(text, line), true);
        isGood = true;
        return pair;
      }),
    );
    if (isGood) lines.checkNames();
  }

  async *#ofCsv(blocks: AsyncIterable<Block>, firstLine: string): AsyncGenerator<NumberedPair[]> {
    const { flags, loaded, fields } = this.#mapping;
    const dialect = dialectOf(firstLine, flags);
    let columns: Columns | undefined;
    for await (const rows of csvRows(blocks, dialect)) {
      const pairs: NumberedPair[] = [];
      for (const row of rows) {
        const isHeader = columns === undefined && flags.columns === undefined;
        const known = (this.#columns = columns ??= new Columns(this.#mapping, dialect, row));
        if (isHeader) continue;
        const pair = this.bad.attempt(row.line, () => {
          const read = known.rowOf(row);
          const withJson = (): Row =>
            known.hasJson ? { ...read, value: loaded.json.valueFromJson(read.value, flags) } : read;
          // The header's check has seen to the fields, if all values have the same.
          return this.#pairOf(row.line, withJson, known.hasJson || !fields.isOneObject);
        });
        if (pair !== undefined) pairs.push(pair);
      }
      yield pairs;
    }
  }

  #pairOf(line: number, read: () => Row, mayChange: boolean): NumberedPair {
    const { schema, declaration } = this.#mapping.loaded;
    let row: Row | undefined;
    try {
      const { value, expiresAtMs } = (row = read());
      const key = declaration.format.packKey(row.key);
      checkKeySize(key);
      if (mayChange && schema !== undefined) checkChanges(schema, value, this.#mapping.flags);
      if (isFields(value) && this.#given.size < MAX_GIVEN_FIELDS)
        for (const name in value) this.#given.add(name);
      return { key, value: encodeRecord(declaration.layout, key, value), expiresAtMs, line };
    } catch (error) {
      throw error instanceof LineError ? error : this.#errorAt(line, error as Error, row?.value);
    }
  }

  /** Names the field of the schema's first issue, if there is one. */
  #errorAt(line: number, error: Error, value: unknown): CommandError {
    const placeOf = (path: Path): string =>
      this.place(line, path.length === 0 ? [] : [path.join(".")]);
    if (error instanceof BadField)
      return new CommandError(
        EXIT.usage,
        `${placeOf(error.path)}: ${problemText(error.text, error.cause)}`,
      );
    const issues = (error.cause as Error | undefined)?.cause;
    const [issue] = Array.from((issues ?? []) as Iterable<Issue>);
    const path = issue === undefined ? [] : pathOf(issue);
    const text = `${placeOf(path)}: ${issue?.message ?? error.message}`;
    if (error instanceof CommandError) return new CommandError(error.status, text);
    return new CommandError(EXIT.usage, text + this.#adviceFor(value, path));
  }

  /** For a value that the collection refuses, because of the field at `path` if that is known. */
  #adviceFor(value: unknown, path: Path): string {
    if (!isFields(value)) return "";
    const long = findFields(value, (one) => typeof one === "bigint").find(
      ({ length }) => length === 1,
    );
    const name = String(path[0] ?? long?.[0]);
    if (name === long?.[0])
      return ` (to store its digits as text, add ${optionText("--types", `${name}=string`)})`;
    const isMissing = path.length === 1 && !Object.hasOwn(value, name);
    return isMissing
      ? ` (if the file calls it otherwise, add ${optionText("--rename", `NAME=${name}`)})`
      : "";
  }
}

function isJsonFile(path: string, firstLine: string): boolean {
  if (/\.[ct]sv$/i.test(path)) return firstLine.startsWith('{"');
  return /\.(nd)?jsonl?$/i.test(path) || /^(\{|\[\s*(\{|$))/.test(firstLine);
}

async function* checkedBlocks(blocks: AsyncIterable<Block>): AsyncGenerator<Block> {
  for await (const block of blocks) {
    const { line, content } = block;
    const start = line === 1 ? content.toString("hex", 0, 4) : "";
    const kind = BINARY_FILES.find(([magic]) => start.startsWith(magic));
    if (kind !== undefined) usage(`the file is ${kind[1]}`);
    if (!isUtf8(content)) {
      const text = content.toString();
      const bad = line + lineBreaksIn(text.slice(0, text.indexOf("\ufffd")));
      usage(
        `line ${bad}: the text is not UTF-8: name its character set, as in --charset windows-1252`,
      );
    }
    yield block;
  }
}
