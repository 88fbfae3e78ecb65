/** Makes the key and the value of a record from a CSV row, as its header and the schema demand. */
import type { KeyTypes } from "../../../runtime/client/collections/types.ts";
import { define } from "../../../runtime/client/typed/fields.ts";
import type { LoadedCollection } from "../../collections/load.ts";
import { usage } from "../../ctl/live/input.ts";
import { CELL_TYPES, type CellType, type Convert, withoutGroups } from "./cells.ts";
import type { CsvRow, Dialect } from "./csv.ts";
import type { SchemaFields } from "./fields.ts";

/** The types that `--types` gives to columns. `*` stands for those whose type is unknown. */
export type GivenTypes = ReadonlyMap<string, CellType | "skip">;

export interface Mapping {
  readonly loaded: LoadedCollection;
  readonly fields: SchemaFields;
  readonly keyFields: readonly string[] | undefined;
  readonly types: GivenTypes;
}

export interface Row {
  readonly key: readonly unknown[];
  readonly value: unknown;
  readonly expiresAtMs: number;
}

interface Column {
  readonly name: string;
  readonly at: number;
  readonly convert: Convert;
}

interface ValueColumn extends Column {
  /** What an empty cell becomes. Undefined leaves the field out. */
  readonly empty: undefined | null | "";
  /** Whether its result is JSON, of which the schema may make other types. */
  readonly isJson: boolean;
}

const TYPE_NAMES = [...Object.keys(CELL_TYPES), "skip"];
const MAX_LISTED_COLUMNS = 30;

export function parseTypes(text: string | undefined): GivenTypes {
  const pairs = (text?.split(",") ?? []).map((item) => {
    const [, name, type = ""] = /^(.*)[=:](.*)$/s.exec(item)?.map((part) => part.trim()) ?? [];
    if (name === undefined || !TYPE_NAMES.includes(type))
      usage(
        `--types needs COLUMN=TYPE, not ${JSON.stringify(item)}; the types are ${TYPE_NAMES.join(", ")}`,
      );
    return [name, type as CellType | "skip"] as const;
  });
  return new Map(pairs);
}

export class Columns {
  /** Whether the values may have parts that the schema has not seen in the header. */
  readonly hasJson: boolean;
  readonly #mapping: Mapping;
  readonly #dialect: Dialect;
  readonly #names: readonly string[];
  readonly #key: readonly Column[];
  readonly #value: readonly ValueColumn[];
  /** The header's columns without a name, which must stay empty. */
  readonly #unnamed: readonly number[];
  /** The cells that a row must have. */
  readonly #width: number;

  /** `following` are the next rows, for the message about a title above the header. */
  constructor(mapping: Mapping, dialect: Dialect, header: CsvRow, following: readonly CsvRow[]) {
    const names = header.cells.map((cell) => cell.trim());
    [this.#mapping, this.#dialect, this.#names] = [mapping, dialect, names];
    const keyFields = checkHeader(mapping, { ...header, cells: names }, following);
    this.#unnamed = [...names.keys()].filter((at) => names[at] === "");
    this.#width = names.findLastIndex((name) => name !== "") + 1;
    this.#key = keyFields.map((name, i) => this.#keyColumn(name, mapping.loaded.keyTypes[i]!));
    const isInValue = (name: string): boolean =>
      name !== "" &&
      mapping.types.get(name) !== "skip" &&
      (!keyFields.includes(name) || mapping.fields.has(name));
    this.#value = this.#valueColumns(names.filter(isInValue), header.line);
    this.hasJson = this.#value.some(({ isJson }) => isJson);
  }

  rowOf({ line, cells }: CsvRow): Row {
    if (cells.length !== this.#width || this.#unnamed.length > 0) this.#checkWidth(line, cells);
    const key = this.#key.map((column) => converted(column, cells[column.at]!, line));
    const value: Record<string, unknown> = {};
    for (const column of this.#value) {
      const text = cells[column.at]!;
      const field = text === "" ? column.empty : converted(column, text, line);
      if (field === undefined) continue;
      if (column.name === "__proto__") define(value, column.name, field);
      else value[column.name] = field;
    }
    return { key, value, expiresAtMs: 0 };
  }

  #checkWidth(line: number, cells: readonly string[]): void {
    const stray = cells.findIndex((cell, at) => !this.#names[at] && cell.trim() !== "");
    if (stray < 0 && cells.length >= this.#width) return;
    if (stray >= 0 && stray < this.#names.length)
      usage(`line ${line}: column ${stray + 1} has a cell, but no name in the header`);
    const advice =
      stray < 0
        ? "delete a title, note or sum that is no record"
        : `put a cell that contains ${JSON.stringify(this.#dialect.delimiter)} in quotation marks`;
    usage(`line ${line} has ${cells.length} cells, and the header ${this.#width}: ${advice}`);
  }

  #keyColumn(name: string, keyType: KeyTypes[number]): Column {
    const isComma = keyType === "float" && this.#mapping.types.get(name) === "decimal-comma";
    const type = isComma ? "decimal-comma" : keyType === "float" ? "number" : keyType;
    const convert = this.#converter(name, type);
    return {
      name,
      at: this.#names.indexOf(name),
      convert: (text) => (text === "" ? noKey() : convert(text)),
    };
  }

  #valueColumns(names: readonly string[], line: number): ValueColumn[] {
    const { fields, types } = this.#mapping;
    const other = types.get("*");
    const unknown = names.filter((name) => fields.lacks(name));
    if (unknown.length > 0 && other !== "skip") {
      usage(
        `line ${line}: the schema has no field for the ${columnsText(unknown)}, but ${listed(fields.names())}: rename a column, or leave it out with --types ${unknown[0]}=skip`,
      );
    }
    const typed = names.map((name) => ({
      name,
      type: types.get(name) ?? fields.typeOf(name) ?? other,
    }));
    const untyped = typed.filter(({ type }) => type === undefined).map(({ name }) => name);
    if (untyped.length > 0) {
      usage(
        `no JSON Schema decides the type of the ${columnsText(untyped)}: add --types ${untyped[0]}=TYPE,... (${TYPE_NAMES.join(", ")}; the name * stands for the remaining columns)`,
      );
    }
    return typed.flatMap(({ name, type }) =>
      type === "skip" || type === undefined
        ? []
        : {
            name,
            at: this.#names.indexOf(name),
            convert: this.#converter(name, type === "by-schema" ? "string" : type),
            empty: fields.emptyOf(name, type === "string"),
            isJson: type === "json" || type === "by-schema",
          },
    );
  }

  #converter(name: string, type: CellType): Convert {
    const isNumeric = type === "number" || type === "integer" || type === "bigint";
    const mayGroup = isNumeric && this.#dialect.delimiter === ";" && !this.#mapping.types.has(name);
    return mayGroup ? withoutGroups(CELL_TYPES[type]) : CELL_TYPES[type];
  }
}

/** Returns the key's fields. */
function checkHeader(
  { loaded, keyFields, types }: Mapping,
  { line, cells: names }: CsvRow,
  following: readonly CsvRow[],
): readonly string[] {
  const has = `line ${line} has the ${columnsText(names.filter((name) => name !== ""))}`;
  if (keyFields === undefined)
    usage(
      `CSV needs --key-fields with the columns of the key [${loaded.keyTypes.join(", ")}]; ${has}`,
    );
  const missing = keyFields.find((name) => !names.includes(name));
  if (missing !== undefined) {
    const header = following.find(({ cells }) =>
      keyFields.every((name) => cells.join().includes(name)),
    );
    const advice = header
      ? `if line ${header.line} is the header, delete the lines above it`
      : "the first line must name the columns";
    usage(`the key's column ${missing} is missing: ${has}; ${advice}`);
  }
  const twice = names.find(
    (name, at) => name !== "" && names.indexOf(name) < at && types.get(name) !== "skip",
  );
  if (twice !== undefined) usage(`line ${line}: two columns have the name ${twice}`);
  const stray = [...types.keys()].find((name) => name !== "*" && !names.includes(name));
  if (stray !== undefined) usage(`--types names the column ${stray}, but ${has}`);
  return keyFields;
}

function converted({ name, convert }: Column, text: string, line: number): unknown {
  try {
    return convert(text);
  } catch (error) {
    const problem = (error as Error).message.replace("COLUMN", () => name);
    return usage(`line ${line}, column ${name}: ${JSON.stringify(text.slice(0, 60))} ${problem}`);
  }
}

function noKey(): never {
  throw new Error("is empty, but belongs to the key: fill it, or delete a row that is no record");
}

const listed = (names: readonly string[]): string =>
  names
    .slice(0, MAX_LISTED_COLUMNS)
    .map((name) => name.slice(0, 60))
    .join(", ") + (names.length > MAX_LISTED_COLUMNS ? ", ..." : "");

export const columnsText = (names: readonly string[], noun: string = "column"): string =>
  `${noun}${names.length === 1 ? "" : "s"} ${listed(names)}`;
