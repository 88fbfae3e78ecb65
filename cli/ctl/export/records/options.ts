/** Checks the options of `ctl import --collection` that say how to read the file. */
import { TextDecoder } from "node:util";
import { timeZoneOffsets } from "../../../../runtime/time-zones.ts";
import type { Reading } from "../../../collections/exact-values.ts";
import type { LoadedCollection } from "../../../collections/load.ts";
import { usage } from "../../live/input.ts";
import { CELL_TYPES, type CellType } from "./cells.ts";
import { SchemaFields } from "./fields.ts";

export interface SourceFlags extends Reading {
  readonly keyFields?: string;
  readonly types?: string;
  readonly rename?: string;
  readonly charset?: string;
  readonly fromVersion?: number;
  readonly dropFields?: true;
  readonly columns?: string;
  readonly delimiter?: string;
  readonly quoting?: "csv" | "backslash" | "none";
  readonly null?: string;
  readonly default?: string;
}

export interface Mapping {
  readonly loaded: LoadedCollection;
  readonly fields: SchemaFields;
  readonly flags: SourceFlags;
  readonly keyFields: readonly string[] | undefined;
  /** `*` stands for the columns whose type is unknown. */
  readonly types: ReadonlyMap<string, CellType | "skip">;
  /** From the names in the file to those of the fields. */
  readonly renames: ReadonlyMap<string, string>;
}

/** A record of the file. */
export interface Row {
  readonly key: readonly unknown[];
  readonly value: unknown;
  readonly expiresAtMs: number;
}

export const TYPE_NAMES: readonly string[] = [...Object.keys(CELL_TYPES), "skip"];
export const CSV_FLAGS = ["columns", "delimiter", "quoting", "null", "default"] as const;

export function mappingOf(loaded: LoadedCollection, flags: SourceFlags): Mapping {
  const keyFields = flags.keyFields === undefined ? undefined : namesIn(flags.keyFields);
  const { keyTypes, name, declaration } = loaded;
  if (keyFields !== undefined && keyFields.length !== keyTypes.length)
    usage(
      `--key-fields needs one name for each element of the key of ${name}: [${keyTypes.join(", ")}]`,
    );
  const { timeZone, charset, fromVersion } = flags;
  if (timeZone !== undefined && timeZoneOffsets(timeZone) === undefined)
    usage("--time-zone needs a name such as UTC or Europe/Berlin, or an offset such as +02:00");
  if (charset !== undefined && !isCharset(charset))
    usage("--charset needs a name such as windows-1252, shift_jis or utf-16le");
  if (fromVersion !== undefined && keyFields !== undefined)
    usage("--from-version is for an export, which needs no --key-fields");
  if (flags.dropFields === true && keyFields !== undefined)
    usage("--drop-fields is for an export: leave a column or field out with --types NAME=skip");
  const { version } = declaration.layout.codec;
  if (fromVersion !== undefined && fromVersion > version)
    usage(`--from-version is above the version ${version} of ${name}`);
  const types = pairsIn(flags.types, /(.*?)[=:]([^,=:]*)(?:,|$)/gsy, "--types needs COLUMN=TYPE");
  for (const type of types.values())
    if (!TYPE_NAMES.includes(type))
      usage(`--types has no type ${JSON.stringify(type)}; the types are ${TYPE_NAMES.join(", ")}`);
  return {
    loaded,
    fields: new SchemaFields(loaded),
    flags,
    keyFields,
    types: types as Mapping["types"],
    renames: pairsIn(flags.rename, /(.*?)=([^,=]+)(?:,|$)/gsy, "--rename needs COLUMN=FIELD"),
  };
}

export const namesIn = (list: string): string[] => list.split(",").map((name) => name.trim());

/** The name of a column may have a comma or an equals sign itself. */
function pairsIn(list: string = "", pair: RegExp, needs: string): Map<string, string> {
  const matches = [...list.matchAll(pair)];
  const rest = list.slice(matches.reduce((length, [whole]) => length + whole.length, 0));
  if (rest !== "") usage(`${needs}, not ${JSON.stringify(rest)}`);
  return new Map(matches.map(([, name, value]) => [name!.trim(), value!.trim()]));
}

function isCharset(name: string): boolean {
  try {
    return new TextDecoder(name).encoding !== "";
  } catch {
    return false;
  }
}
