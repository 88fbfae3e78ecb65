/** Matches the columns of a CSV file with the fields of the schema and the names in the options. */
import { usage } from "../../live/input.ts";
import { columnsText, optionText } from "./bad-lines.ts";
import type { Mapping } from "./options.ts";

export interface Header {
  /** The field of each column, or "" for one without a name. */
  readonly names: readonly string[];
  /** `keyFields` and `types` spell each field as `names` does, however the options spelt it. */
  readonly keyFields: readonly string[];
  readonly types: Mapping["types"];
}

/** `where` is the subject of a message, such as "line 1". */
export function headerOf(mapping: Mapping, given: readonly string[], where: string): Header {
  const { loaded, renames, fields } = mapping;
  const has = (): string => `${where} has the ${columnsText(given.filter((name) => name !== ""))}`;
  if (mapping.keyFields === undefined)
    usage(
      `CSV needs --key-fields with the columns of the key [${loaded.keyTypes.join(", ")}]; ${has()}`,
    );
  const absent = [...renames.keys()].find((name) => !given.includes(name));
  if (absent !== undefined)
    usage(`--rename names the column ${JSON.stringify(absent)}, but ${has()}`);
  const renamed = given.map((name) => renames.get(name) ?? name);
  const names = inCaseOf(renamed, fields.names(), mapping.keyFields, (name) => fields.has(name));
  // An option may name a column as the schema does, or as the file does.
  const [present, byGiven] = [new Set(names), new Map(given.map((name, at) => [name, names[at]!]))];
  const byLowerCase = new Map(names.map((name) => [name.toLowerCase(), name]));
  const fieldOf = (name: string): string =>
    present.has(name) ? name : (byGiven.get(name) ?? byLowerCase.get(name.toLowerCase()) ?? name);
  const keyFields = mapping.keyFields.map(fieldOf);
  const types = new Map([...mapping.types].map(([name, type]) => [fieldOf(name), type]));
  const missing = keyFields.find((name) => !present.has(name));
  if (missing !== undefined) {
    const old = given.includes("") ? "" : "COLUMN";
    usage(
      `the key's column ${missing} is missing: ${has()}; give a column that name with ${optionText("--rename", `${old}=${missing}`)}. The header must be the first line; if the file has none, add --columns`,
    );
  }
  const seen = new Set<string>();
  for (const name of names) {
    const isUsed = keyFields.includes(name) || (name !== "" && types.get(name) !== "skip");
    if (isUsed && seen.has(name))
      usage(
        `${where}: two columns have the name ${name}: change one in the file, or leave both out with ${optionText("--types", `${name}=skip`)}`,
      );
    seen.add(name);
  }
  const stray = [...types.keys()].find((name) => name !== "*" && !present.has(name));
  if (stray !== undefined) usage(`--types names the column ${stray}, but ${has()}`);
  return { names, keyFields, types };
}

/** A name that is no field becomes the only free field that differs from it in letter case. */
function inCaseOf(
  names: readonly string[],
  ofSchema: readonly string[],
  ofKey: readonly string[],
  isField: (name: string) => boolean,
): string[] {
  const taken = new Set(names);
  const byLowerCase = (all: readonly string[]): Map<string, string[]> =>
    Map.groupBy(
      all.filter((name) => !taken.has(name)),
      (name) => name.toLowerCase(),
    );
  const [fields, keys] = [byLowerCase(ofSchema), byLowerCase(ofKey)];
  return names.map((name) => {
    const lower = name.toLowerCase();
    if (isField(name)) return name;
    // Without a JSON Schema, the fields can only be asked for by name.
    const asked = !taken.has(lower) && isField(lower) ? [lower] : undefined;
    const matches = fields.get(lower) ?? asked ?? keys.get(lower);
    return matches?.length === 1 ? matches[0]! : name;
  });
}
