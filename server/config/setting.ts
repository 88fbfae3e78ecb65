/**
 * The declaration of a setting. The tables in `settings/` have one for each key. Parsing, the check
 * of bounds, `/config`, the sample configuration and the manual's tables follow from them.
 */
import { isTable, type Kind, type Kinds, READERS } from "./kinds.ts";

/** Markdown for the manual. The lines of a list are joined with spaces. */
export type Text = string | readonly string[];

export interface Setting {
  readonly kind: Kind;
  /** Beyond these a node would stop, or be unusable. They are written as in a file. */
  readonly bounds?: readonly [least: string | number, most?: string | number];
  /**
   * The dotted path of the field that the key sets and `/config` reports. The engine's value of
   * that field, which the simulator uses too, is the default.
   */
  readonly field?: string;
  /** The default of a key without a field, written as in a file or in bytes or milliseconds. */
  readonly default?: string | number | boolean | readonly string[];
  /** Describes a default that no single value states. */
  readonly defaultText?: Text;
  /** The default follows from other settings or from the machine, so a sample must not fix it. */
  readonly isBlankInSample?: true;
  readonly isReportedOnlyIfSet?: true;
  readonly meaning: Text;
}

export type SettingTable = Readonly<Record<string, Setting>>;
export type SchemaOf<T extends SettingTable> = { readonly [K in keyof T]: T[K]["kind"] };
/** What a configuration file may set. */
export type FileOf<T extends SettingTable> = { readonly [K in keyof T]?: Kinds[T[K]["kind"]] };

type DefaultsOf<T extends SettingTable> = {
  readonly [K in keyof T as "default" extends keyof T[K] ? K : never]: Kinds[T[K]["kind"]];
};
type Fields = Readonly<Record<string, unknown>>;

export const schemaOf = <T extends SettingTable>(table: T): SchemaOf<T> =>
  Object.fromEntries(Object.entries(table).map(([key, { kind }]) => [key, kind])) as SchemaOf<T>;

/** The parsed value of each key that declares a `default`. */
export const defaultsOf = <T extends SettingTable>(table: T): DefaultsOf<T> =>
  Object.fromEntries(
    Object.entries(table).flatMap(([key, { kind, default: value }]) =>
      value === undefined ? [] : [[key, declaredValue(kind, value)]],
    ),
  ) as DefaultsOf<T>;

/** Parses a default or a bound. */
export function declaredValue(kind: Kind, written: unknown): unknown {
  if (typeof written === "number") return written;
  const read = READERS[kind](written);
  if (!read.ok) throw new Error(`the declared ${JSON.stringify(written)} must be ${read.expected}`);
  return read.value;
}

/** A copy of `defaults` in which each key of the file has set its field. */
export function withFields<T extends object>(defaults: T, table: SettingTable, file: Fields): T {
  const values = Object.entries(table).flatMap(([key, { field }]) =>
    field === undefined || file[key] === undefined ? [] : [[field, file[key]] as const],
  );
  return nested(Object.fromEntries(values), defaults) as T;
}

/** Undefined if the setting has no field. */
export const fieldValue = (config: object, { field }: Setting): unknown =>
  field?.split(".").reduce<unknown>((at, name) => (isTable(at) ? at[name] : undefined), config);

/** Turns dotted keys into tables, added to a copy of `base`. */
export function nested(values: Fields, base: object = {}): Fields {
  const withValue = (
    table: Fields,
    [name = "", ...rest]: readonly string[],
    value: unknown,
  ): Fields => {
    const inner = table[name];
    return {
      ...table,
      [name]: rest.length === 0 ? value : withValue(isTable(inner) ? inner : {}, rest, value),
    };
  };
  return Object.entries(values).reduce<Fields>(
    (table, [key, value]) => withValue(table, key.split("."), value),
    { ...base },
  );
}
