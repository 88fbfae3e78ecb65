/** Reads a user's CSV or JSON Lines, and encodes each record as the collection would store it. */
import { encodeRecord } from "../../../engine/client/collections/changes.ts";
import { differences } from "../../../runtime/client/typed/fields.ts";
import { type Issue, pathOf } from "../../../runtime/client/typed/schema.ts";
import { CommandError, EXIT } from "../../cli/failure.ts";
import { parseRecordJson } from "../../collections/exact-json.ts";
import { droppedField } from "../../collections/json.ts";
import type { LoadedCollection } from "../../collections/load.ts";
import { usage } from "../../ctl/live/input.ts";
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
import { checkKeySize, expiryOf, type Fields, isFields } from "../record.ts";
import { Columns, columnsText, type Mapping, parseTypes, type Row } from "./columns.ts";
import { csvRows, dialectOf } from "./csv.ts";
import { SchemaFields } from "./fields.ts";

export interface SourceFlags {
  readonly keyFields?: string;
  readonly types?: string;
}

/** Files that are no text, by their first bytes in hex. */
const BINARY_FILES: readonly (readonly [string, string])[] = [
  ["504b0304", "a workbook or a ZIP archive: save its sheet as CSV"],
  ["d0cf11e0", "a workbook: save its sheet as CSV"],
  ["1f8b", "compressed with gzip: decompress it"],
];
const LINE_FIELDS = ["key", "value", "expiresAtMs"];
/** With more names than these, the values are maps, and have no generated fields. */
const MAX_GIVEN_FIELDS = 1024;

export class Source {
  readonly #mapping: Mapping;
  readonly #path: string;
  /** The key's fields that do not stay in the value. */
  readonly #keyOnly: readonly string[];
  /** The top-level fields that some record of the file has. */
  readonly #given = new Set<string>();
  #noun: "column" | "field" = "field";

  constructor(loaded: LoadedCollection, path: string, flags: SourceFlags) {
    const keyFields = flags.keyFields?.split(",").map((name) => name.trim());
    const { keyTypes, name } = loaded;
    if (keyFields !== undefined && keyFields.length !== keyTypes.length)
      usage(
        `--key-fields needs one name for each element of the key of ${name}: [${keyTypes.join(", ")}]`,
      );
    const fields = new SchemaFields(loaded);
    this.#mapping = { loaded, fields, keyFields, types: parseTypes(flags.types) };
    this.#path = path;
    this.#keyOnly = keyFields?.filter((one) => !fields.has(one)) ?? [];
  }

  readonly parse = (chunks: Chunks): Batches => batchesOf(this.#pairs(blocksOf(chunks)));

  /** Such as "line 7, column code". By default it names the key. */
  place(line: number, names: readonly string[] = this.#mapping.keyFields ?? []): string {
    return names.length === 0 ? `line ${line}` : `line ${line}, ${columnsText(names, this.#noun)}`;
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
      const { content } = next.value;
      const kind = BINARY_FILES.find(([start]) => content.toString("hex", 0, 4).startsWith(start));
      if (kind !== undefined) usage(`the file is ${kind[1]}`);
      skipped.push(next.value);
      firstLine = /\S[^\r\n]*/.exec(content.toString())?.[0];
    }
    async function* all(): AsyncGenerator<Block> {
      yield* skipped;
      yield* blocks;
    }
    if (firstLine.includes("\0")) usage("the file is not UTF-8 text: save it as UTF-8");
    if (!isJsonFile(this.#path, firstLine)) {
      yield* this.#ofCsv(all(), firstLine);
      return;
    }
    if (firstLine.startsWith("["))
      usage("the file is a JSON array: put one record on each line, as jq -c '.[]' does");
    if (this.#mapping.types.size > 0) usage("--types is for CSV, and the file has JSON Lines");
    yield* parsedLines(all(), (text, line) => this.#pairOf(this.#rowOfJson(text), line, true));
  }

  async *#ofCsv(blocks: AsyncIterable<Block>, header: string): AsyncGenerator<NumberedPair[]> {
    this.#noun = "column";
    const dialect = dialectOf(header);
    let columns: Columns | undefined;
    for await (let rows of csvRows(blocks, dialect)) {
      if (rows.length === 0) continue;
      if (columns === undefined) {
        columns = new Columns(this.#mapping, dialect, rows[0]!, rows.slice(1));
        rows = rows.slice(1);
      }
      yield rows.map((row) => this.#pairOf(columns!.rowOf(row), row.line, columns!.hasJson));
    }
  }

  #rowOfJson(text: string): Row {
    const { keyFields, loaded } = this.#mapping;
    const record = attempt("expected one JSON object on each line", () => parseRecordJson(text));
    if (!isFields(record)) usage("expected one JSON object on each line");
    const keyOf = (json: unknown): unknown[] =>
      attempt("wrong key", () => loaded.json.keyFromJson(bareIntegers(json)));
    if (keyFields === undefined) {
      if (
        !("key" in record && "value" in record) ||
        Object.keys(record).some((name) => !LINE_FIELDS.includes(name))
      )
        usage('expected {"key":[...],"value":...}, or plain records with --key-fields');
      const { key, value, expiresAtMs } = record;
      if (typeof value === "string" && /^rutile\/v\d+ /.test(value))
        usage("the value is in its stored form: import this file without --collection");
      return { key: keyOf(key), value, expiresAtMs: expiryOf(expiresAtMs) };
    }
    const missing = keyFields.find((name) => !Object.hasOwn(record, name));
    if (missing !== undefined) {
      const advice =
        "key" in record && "value" in record
          ? ": leave out --key-fields for lines of {key, value}"
          : "";
      usage(`the key's field ${missing} is missing${advice}`);
    }
    const key = keyOf(keyFields.map((name) => record[name]));
    const fields = Object.entries(record).filter(([name]) => !this.#keyOnly.includes(name));
    return {
      key,
      value: this.#keyOnly.length === 0 ? record : Object.fromEntries(fields),
      expiresAtMs: 0,
    };
  }

  #pairOf(row: Row, line: number, isJson: boolean): NumberedPair {
    const { json, schema, declaration } = this.#mapping.loaded;
    try {
      const key = declaration.format.packKey(row.key);
      checkKeySize(key);
      const value = isJson ? json.valueFromJson(row.value) : row.value;
      const dropped = isJson ? droppedField(schema, value) : this.#droppedFromCsv(value);
      if (dropped !== undefined)
        usage(`the schema has no field ${dropped}, and would not store it`);
      if (isFields(value) && this.#given.size < MAX_GIVEN_FIELDS)
        for (const name in value) this.#given.add(name);
      const bytes = encodeRecord(declaration.layout, key, value);
      return { key, value: bytes, expiresAtMs: row.expiresAtMs, line };
    } catch (error) {
      throw this.#errorAt(line, error as Error);
    }
  }

  /** The header's check has seen to it if all values have the same fields. */
  #droppedFromCsv(value: unknown): string | undefined {
    const { fields, loaded } = this.#mapping;
    return fields.isOneObject ? undefined : droppedField(loaded.schema, value);
  }

  /** Names the field of the schema's first issue, if there is one. */
  #errorAt(line: number, error: Error): CommandError {
    const [issue] = Array.from(
      ((error.cause as Error | undefined)?.cause ?? []) as Iterable<Issue>,
    );
    const path = issue === undefined ? [] : pathOf(issue);
    const text = `${this.place(line, path.length === 0 ? [] : [path.join(".")])}: ${issue?.message ?? error.message}`;
    return new LineError(error instanceof CommandError ? error.status : EXIT.usage, text);
  }
}

function isJsonFile(path: string, firstLine: string): boolean {
  if (/\.[ct]sv$/i.test(path)) return false;
  return /\.(nd)?jsonl?$/i.test(path) || /^(\{|\[\s*(\{|$))/.test(firstLine);
}

/** `parseRecordJson` tags an integer that no number holds. */
const bareIntegers = (key: unknown): unknown =>
  Array.isArray(key)
    ? key.map((element) => (element as Fields | null)?.["$bigint"] ?? element)
    : key;

function attempt<T>(problem: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    return usage(`${problem}: ${(error as Error).message}`);
  }
}
