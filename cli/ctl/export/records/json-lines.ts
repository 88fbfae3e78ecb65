/** Makes the key and the value of a record from a line of JSON: a plain record, or an export's. */
import { isPlain } from "../../../../client/typed/fields.ts";
import {
  BadField,
  type JsonReading,
  LongNumber,
  parseRecordJson,
  scalarText,
  settled,
} from "../../../collections/exact-json.ts";
import { BadValue } from "../../../collections/exact-values.ts";
import { untagged } from "../../../collections/tagged-json.ts";
import { usage } from "../../live/input.ts";
import { expiryOf, type Fields } from "../record.ts";
import { optionText } from "./bad-lines.ts";
import { CELL_TYPES, type CellType } from "./cells.ts";
import type { Mapping, Row } from "./options.ts";
import { migrated, refuseUntyped, versionOfLine, withTags } from "./versions.ts";

const LINE_FIELDS = ["key", "value", "version", "tags", "expiresAtMs"];

export class JsonLines {
  readonly #mapping: Mapping;
  readonly #ofExport: JsonReading;
  /** The key's fields that do not stay in the value. */
  readonly #keyOnly: readonly string[];
  /** The names in `--types` and `--rename` that no record has had yet. */
  readonly #unseen: Set<string>;

  constructor(mapping: Mapping) {
    const { keyFields = [], fields, flags, types, renames } = (this.#mapping = mapping);
    this.#ofExport = { ...flags, isFromJavaScript: true };
    this.#keyOnly = keyFields.filter((name) => !fields.keepsKey(name));
    this.#unseen = new Set([...types.keys(), ...renames.keys()].filter((name) => name !== "*"));
  }

  /** The value is ready for a put. An error does not name the line. */
  rowOf(text: string, line: number): Row {
    const { keyFields, loaded, flags } = this.#mapping;
    const parsed = attempt("expected one JSON object on each line", () => parseRecordJson(text));
    if (!isPlain(parsed)) usage("expected one JSON object on each line");
    if (keyFields === undefined) return this.#exportedRow(parsed, line);
    const record = this.#renamed(parsed) as Fields;
    const missing = keyFields.find((name) => !Object.hasOwn(record, name));
    if (missing !== undefined) {
      const advice =
        "key" in record && "value" in record
          ? "leave out --key-fields for lines of {key, value}"
          : `if it has another name, add ${optionText("--rename", `NAME=${missing}`)}`;
      usage(`the key's field ${missing} is missing: ${advice}`);
    }
    const key = this.#keyOf(keyFields.map((name) => record[name]));
    return {
      key,
      value: loaded.json.valueFromJson(this.#typed(record, true), flags),
      expiresAtMs: 0,
    };
  }

  /** Follows the last line. A name that no record has is most likely misspelled. */
  checkNames(): void {
    for (const name of this.#unseen)
      usage(
        `${this.#mapping.renames.has(name) ? "--rename" : "--types"} names the field ${name}, which no record has`,
      );
  }

  #exportedRow(record: Fields, line: number): Row {
    const { loaded, flags, types } = this.#mapping;
    if (
      !("key" in record && "value" in record) ||
      Object.keys(record).some((name) => !LINE_FIELDS.includes(name))
    )
      usage('expected {"key":[...],"value":...}, or plain records with --key-fields');
    const { key, value, version, tags, expiresAtMs } = record;
    if (typeof value === "string" && /^rutile\/v\d+ /.test(value))
      usage("the value is in its stored form: import this file without --collection");
    const row = { key: this.#keyOf(key), expiresAtMs: expiryOf(expiresAtMs) };
    const from = versionOfLine(loaded, version, flags.fromVersion, line);
    if (from === loaded.declaration.layout.codec.version)
      return {
        ...row,
        value: loaded.json.valueFromJson(this.#typed(this.#renamed(value), true), this.#ofExport),
      };
    const json = this.#typed(this.#renamed(withTags(value, tags)), false);
    // Without a schema, an export has written all tags within the value.
    if (version === undefined && loaded.schema !== undefined && types.get("*") !== "string")
      refuseUntyped(json, (name) => types.has(name));
    const old = untagged(settled(undefined, json, this.#ofExport));
    return { ...row, value: migrated(loaded, old, from, flags.dropFields === true) };
  }

  #keyOf(json: unknown): unknown[] {
    const { loaded, flags } = this.#mapping;
    const elementOf = (element: unknown, at: number): unknown => {
      const [text, type] = [scalarText(element), loaded.keyTypes[at]];
      if (text === undefined) return (element as Fields | null)?.["$bigint"] ?? element;
      if (type === "string" && element instanceof LongNumber) return Number(text);
      return type === undefined
        ? text
        : this.#converted(text, type === "float" ? "number" : type, flags.keyFields ?? "key");
    };
    const elements: unknown = Array.isArray(json) ? json.map(elementOf) : json;
    return attempt("wrong key", () => loaded.json.keyFromJson(elements));
  }

  #renamed(json: unknown): unknown {
    const { renames } = this.#mapping;
    if (renames.size === 0 || !isPlain(json)) return json;
    const fields = new Map<string, unknown>();
    for (const [given, field] of Object.entries(json)) {
      const name = renames.get(given) ?? given;
      if (renames.has(given)) this.#unseen.delete(given);
      if (fields.has(name)) usage(`--rename gives two fields the name ${name}`);
      fields.set(name, field);
    }
    return Object.fromEntries(fields);
  }

  /**
   * Applies `--types` to the top-level fields. Only the current version has the schema's fields.
   */
  #typed(json: unknown, isCurrent: boolean): unknown {
    const { types, fields } = this.#mapping;
    if ((types.size === 0 && this.#keyOnly.length === 0) || !isPlain(json)) return json;
    const skipsOthers = isCurrent && types.get("*") === "skip";
    const kept: [string, unknown][] = [];
    for (const [name, field] of Object.entries(json)) {
      const type = types.get(name);
      if (type !== undefined) this.#unseen.delete(name);
      if (type === "skip" || this.#keyOnly.includes(name) || (skipsOthers && fields.lacks(name)))
        continue;
      const isScalar =
        typeof field === "string" || typeof field === "number" || typeof field === "boolean";
      const text = type === undefined ? undefined : isScalar ? String(field) : scalarText(field);
      kept.push([name, text === undefined ? field : this.#converted(text, type!, name)]);
    }
    return Object.fromEntries(kept);
  }

  #converted(text: string, type: CellType, name: string): unknown {
    try {
      return CELL_TYPES[type](text, this.#mapping.flags, name);
    } catch (error) {
      throw error instanceof BadValue ? new BadField([name], text, error) : error;
    }
  }
}

function attempt<T>(problem: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    return usage(`${problem}: ${(error as Error).message}`);
  }
}
