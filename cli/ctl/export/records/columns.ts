/** Makes the key and the value of a record from a CSV row, as its header and the schema demand. */
import type { KeyTypes } from "../../../../client/collections/types.ts";
import { define } from "../../../../client/typed/fields.ts";
import { BadValue } from "../../../collections/exact-values.ts";
import { usage } from "../../live/input.ts";
import { brief, columnsText, listed, optionText, problemText, renameOrSkip } from "./bad-lines.ts";
import { CELL_TYPES, type CellType, type Convert, withoutBase64, withoutGroups } from "./cells.ts";
import { CHOOSE_QUOTING, type CsvRow, type Dialect } from "./csv.ts";
import { type Header, headerOf } from "./header.ts";
import { HAS_VALUE, Nulls } from "./nulls.ts";
import { type Mapping, namesIn, type Row, TYPE_NAMES } from "./options.ts";

interface Column {
  readonly name: string;
  readonly at: number;
  readonly convert: Convert;
  readonly nulls: Nulls;
  /** Whether its result is JSON, of which the schema may make other types. */
  readonly isJson: boolean;
}

const BACKSLASH = 0x5c;
/**
 * The escapes that PostgreSQL writes. Maps the byte after a backslash to the byte that is meant.
 */
const ESCAPES: ReadonlyMap<number | undefined, number> = new Map(
  ["b\b", "f\f", "n\n", "r\r", "t\t", "v\v", "\\\\"].map((pair) => [
    pair.charCodeAt(0),
    pair.charCodeAt(1),
  ]),
);

export class Columns {
  /** Whether the values may have parts that the schema has not seen in the header. */
  readonly hasJson: boolean;
  readonly #mapping: Mapping;
  readonly #dialect: Dialect;
  /** The names in the file, for messages. */
  readonly #given: readonly string[];
  /** Whether the first row has every cell in quotation marks. */
  readonly #quotesNames: boolean;
  readonly #header: Header;
  readonly #key: readonly Column[];
  readonly #value: readonly Column[];
  /** The columns without a name that must stay empty, because a field may want them. */
  readonly #unnamed: readonly number[];
  /** The cells that a row must have. */
  readonly #width: number;
  #firstRecord: CsvRow | undefined;

  /** `first` is the header, unless `--columns` names the columns. */
  constructor(mapping: Mapping, dialect: Dialect, first: CsvRow) {
    const { fields, flags, loaded } = mapping;
    [this.#mapping, this.#dialect] = [mapping, dialect];
    const where = flags.columns === undefined ? `line ${first.line}` : "--columns";
    this.#quotesNames = first.quoted?.every(Boolean) === true;
    const cells = first.cells.map((cell) => cell.trim());
    this.#given =
      flags.columns === undefined
        ? cells.map((cell) => this.#name(cell, where))
        : namesIn(flags.columns);
    if (
      flags.columns !== undefined &&
      this.#given.join().toLowerCase() === cells.join().toLowerCase()
    )
      usage(`line ${first.line} is a header: leave out --columns`);
    const { names, keyFields, types } = (this.#header = headerOf(mapping, this.#given, where));
    const present = new Set(names);
    const isComplete = fields.isOneObject && fields.names().every((name) => present.has(name));
    const isSkipped = isComplete || types.get("") === "skip" || types.get("*") === "skip";
    // pandas and R write the numbers of the rows before the named columns.
    const start = names.findIndex((name) => name !== "");
    this.#unnamed = isSkipped
      ? []
      : [...names.keys()].filter((at) => at > start && names[at] === "");
    this.#width = names.findLastIndex((name) => name !== "") + 1;
    this.#key = keyFields.map((name, i) => this.#keyColumn(name, loaded.keyTypes[i]!));
    this.#value = this.#valueColumns(where);
    this.hasJson = this.#value.some(({ isJson }) => isJson);
  }

  rowOf(row: CsvRow): Row {
    if (row.cells.length !== this.#width || this.#unnamed.length > 0) this.#checkWidth(row);
    if (row.cells.length !== (this.#firstRecord ??= row).cells.length) this.#checkSurplus(row);
    if (row.hasLineBreak && this.#mapping.flags.quoting === undefined) this.#checkLines(row);
    const key = this.#key.map((column) => this.#cell(column, row));
    const value: Record<string, unknown> = {};
    for (const column of this.#value) {
      const field = this.#cell(column, row);
      if (field === undefined) continue;
      if (column.name === "__proto__") define(value, column.name, field);
      else value[column.name] = field;
    }
    return { key, value, expiresAtMs: 0 };
  }

  /** What the file calls the column of a field. */
  givenName(field: string): string {
    return this.#given[this.#header.names.indexOf(field)] || field;
  }

  #cell({ name, at, convert, nulls }: Column, { line, cells, quoted }: CsvRow): unknown {
    const text = cells[at]!;
    const quotesAll = text === "" && this.#quotesNames && quoted?.every(Boolean) === true;
    let advice = false;
    try {
      if (this.#dialect.quoting === "unknown") checkUnquoted(text, this.#mapping.flags.null);
      const meaning = nulls.meaningOf(text, quoted?.[at] === true, quotesAll);
      if (meaning !== HAS_VALUE) return meaning;
      advice = true;
      return convert(
        this.#dialect.quoting === "backslash" ? unescaped(text) : text,
        this.#mapping.flags,
        this.#given[at] || name,
      );
    } catch (error) {
      if (!(error instanceof BadValue)) throw error;
      return usage(
        `line ${line}, column ${brief(this.#given[at] || name)}: ${problemText(text, error)}${advice ? nulls.adviceFor(text) : ""}`,
      );
    }
  }

  #name(cell: string, where: string): string {
    if (this.#dialect.quoting === "unknown" && cell.startsWith('"'))
      usage(`${where}: the header has quotation marks: ${CHOOSE_QUOTING}`);
    return cell;
  }

  #checkWidth({ line, cells }: CsvRow): void {
    const { names } = this.#header;
    const { delimiter, quoting } = this.#dialect;
    const isFilled = (at: number): boolean => (cells[at]?.trim() ?? "") !== "";
    const isLong = cells.findLastIndex((_, at) => isFilled(at)) >= names.length;
    if (!isLong && cells.length >= this.#width) {
      const stray = this.#unnamed.find(isFilled);
      if (stray === undefined) return;
      usage(
        `line ${line}: column ${stray + 1} has a cell, but no name in the header: name it with ${optionText("--rename", "=FIELD")}, or leave it out with ${optionText("--types", "=skip")}`,
      );
    }
    let advice = isLong
      ? `put a cell that contains ${JSON.stringify(delimiter)} in quotation marks`
      : "delete a title, note or sum that is no record";
    if (quoting !== "csv")
      advice =
        quoting === "unknown"
          ? CHOOSE_QUOTING
          : "a cell may have a delimiter or a line break, which needs a file with quotation marks and --quoting csv";
    const hasHeader = this.#mapping.flags.columns === undefined;
    if (!hasHeader && cells.length === 1) advice = "name the file's delimiter with --delimiter";
    usage(
      `line ${line} has ${cells.length} cells, and ${hasHeader ? "the header" : "--columns"} ${this.#width}: ${advice}`,
    );
  }

  /** Empty cells beyond the header are layout if all rows have them. Otherwise cells have moved. */
  #checkSurplus({ line, cells }: CsvRow): void {
    const first = this.#firstRecord!;
    if (Math.max(cells.length, first.cells.length) <= this.#header.names.length) return;
    usage(
      `line ${line} has ${cells.length} cells, and line ${first.line} has ${first.cells.length}: put a cell that contains ${JSON.stringify(this.#dialect.delimiter)} in quotation marks, or delete the extra one`,
    );
  }

  /** In a file without quoting, two quotation marks of different rows would join those rows. */
  #checkLines({ line, cells }: CsvRow): void {
    const { delimiter } = this.#dialect;
    for (const [text] of cells.join(delimiter).matchAll(/^.*$/gm)) {
      if (text === "") continue;
      const parts = text.split(delimiter, cells.length + 1);
      if (parts.length !== cells.length) return;
      try {
        for (const { at, convert, name } of this.#key)
          convert(parts[at]!, this.#mapping.flags, name);
      } catch {
        return;
      }
    }
    usage(
      `line ${line}: the lines of a cell in quotation marks look like whole rows: add --quoting csv if they are one cell, or else --quoting none`,
    );
  }

  #keyType(name: string, keyType: KeyTypes[number]): CellType {
    if (keyType !== "float") return keyType;
    return this.#header.types.get(name) === "decimal-comma" ? "decimal-comma" : "number";
  }

  /** An empty key is more often a sum or a note than a record, so it needs a marker of NULL. */
  #keyColumn(name: string, keyType: KeyTypes[number]): Column {
    const { flags } = this.#mapping;
    const type = this.#keyType(name, keyType);
    const convert = this.#converter(name, type);
    const allowsEmpty = flags.null !== undefined || flags.quoting === "backslash";
    const remedy = `fill it, or delete a row that is no record${type === "string" ? `, or for an empty text add ${optionText("--null", "\\N")}` : ""}`;
    return {
      name,
      at: this.#header.names.indexOf(name),
      convert(text, ...rest) {
        if (text === "" && !allowsEmpty)
          throw new BadValue("is empty, but belongs to the key", remedy);
        return convert(text, ...rest);
      },
      nulls: new Nulls({ ofNull: "refused", isOptional: false }, true, this.#dialect, flags),
      isJson: false,
    };
  }

  #valueColumns(where: string): Column[] {
    const { fields, flags, loaded } = this.#mapping;
    const { names, keyFields, types } = this.#header;
    const other = types.get("*");
    const wanted = [...names.entries()].filter(
      ([, name]) =>
        name !== "" &&
        types.get(name) !== "skip" &&
        (!keyFields.includes(name) || fields.keepsKey(name)),
    );
    const unknown = wanted.map(([, name]) => name).filter((name) => fields.lacks(name));
    if (unknown.length > 0 && other !== "skip") {
      usage(
        `${where}: the schema has no field for the ${columnsText(unknown)}, but ${listed(fields.names())}: ${renameOrSkip(unknown[0]!)}`,
      );
    }
    const typed = wanted.map(([at, name]) => {
      const keyType = loaded.keyTypes[keyFields.indexOf(name)];
      const ofKey =
        keyType === undefined || fields.has(name) ? undefined : this.#keyType(name, keyType);
      return { name, at, type: types.get(name) ?? fields.typeOf(name) ?? ofKey ?? other };
    });
    const untyped = typed.filter(({ type }) => type === undefined).map(({ name }) => name);
    if (untyped.length > 0) {
      usage(
        `no JSON Schema decides the type of the ${columnsText(untyped)}: add ${optionText("--types", `${untyped[0]}=TYPE`)},... (${TYPE_NAMES.join(", ")}; the name * stands for the remaining columns)`,
      );
    }
    return typed.flatMap(({ name, at, type }) =>
      type === "skip" || type === undefined
        ? []
        : {
            name,
            at,
            convert: this.#converter(name, type === "by-schema" ? "string" : type),
            nulls: new Nulls(
              fields.absenceOf(name),
              type === "string" || type === "bytes",
              this.#dialect,
              flags,
            ),
            isJson: type === "json" || type === "by-schema",
          },
    );
  }

  #converter(name: string, type: CellType): Convert {
    const { types } = this.#header;
    if (type === "bytes" && (types.get(name) ?? types.get("*")) !== "bytes") return withoutBase64;
    const isNumeric = type === "number" || type === "integer" || type === "bigint";
    const mayGroup = isNumeric && this.#dialect.delimiter === ";" && !types.has(name);
    return mayGroup ? withoutGroups(CELL_TYPES[type]) : CELL_TYPES[type];
  }
}

/** Refuses a cell whose meaning depends on the quoting, which the user has not stated. */
function checkUnquoted(text: string, nullMarker: string | undefined): void {
  if (text.startsWith('"')) throw new BadValue("begins with a quotation mark", CHOOSE_QUOTING);
  if (text.includes("\\") && text !== nullMarker)
    throw new BadValue("has a backslash", CHOOSE_QUOTING);
}

/** In place, because `replaceAll` would keep an array for each of millions of escapes. */
function unescaped(text: string): string {
  if (!text.includes("\\")) return text;
  const bytes = Buffer.from(text);
  let length = 0;
  for (let at = 0; at < bytes.length; at++) {
    const byte = bytes[at] === BACKSLASH ? ESCAPES.get(bytes[++at]) : bytes[at];
    if (byte === undefined)
      throw new BadValue(
        "has a backslash that begins no escape",
        "if it is an ordinary character, use --quoting none",
      );
    bytes[length++] = byte;
  }
  return bytes.toString("utf8", 0, length);
}
