/** Refuses a value that the collection's schema would accept, but not store as it is meant. */
import { differences, fieldAt, isSame, pathText } from "../../../../client/typed/fields.ts";
import { type StandardSchema, validated } from "../../../../client/typed/schema.ts";
import { BadField } from "../../../collections/exact-json.ts";
import { BadValue, type Reading } from "../../../collections/exact-values.ts";
import { usage } from "../../live/input.ts";
import { optionText, renameOrSkip } from "./bad-lines.ts";
import { CELL_TYPES, type CellType } from "./cells.ts";

/** What a schema that coerces calls. These take `null` for 1970, and "false" for true. */
const COERCIONS: readonly (readonly [CellType, (given: string) => unknown])[] = [
  ["date", (given) => new Date(given)],
  ["number", Number],
  ["boolean", Boolean],
  ["string", String],
  ["bigint", BigInt],
];

/** A text that the schema coerces must give what it would give as a cell of CSV. */
export function checkChanges(schema: StandardSchema, value: unknown, reading: Reading): void {
  let result: unknown;
  try {
    result = validated(schema, value);
  } catch {
    // The collection's own error follows.
    return;
  }
  for (const path of differences(value, result)) {
    const [given, stored, name] = [fieldAt(value, path), fieldAt(result, path), pathText(path)];
    if (stored === undefined) {
      const advice = path.length === 1 ? `: ${renameOrSkip(name)}` : "";
      usage(`the schema has no field ${name}, and would not store it${advice}`);
    }
    if (typeof given !== "object" && typeof given !== "string") continue;
    const type = coercionOf(given, stored);
    if (type === undefined) continue;
    const problem = `would be stored as ${typeof stored === "bigint" ? stored : JSON.stringify(stored)}`;
    if (given === null)
      usage(
        `the null in ${name} ${problem}: let the schema keep null, or leave it out of the line`,
      );
    if (typeof given === "object")
      usage(`the object, list or date in ${name} ${problem}: correct the line or the field's type`);
    try {
      if (!isSame(CELL_TYPES[type](given, reading, name), stored))
        throw new BadValue(
          problem,
          path.length === 1 ? `add ${optionText("--types", `${name}=${type}`)}` : undefined,
        );
    } catch (error) {
      throw error instanceof BadValue ? new BadField(path, given, error) : error;
    }
  }
}

/** The type whose coercion makes `stored` of `given`, if there is one. */
function coercionOf(given: unknown, stored: unknown): CellType | undefined {
  const gives = (coerce: (given: string) => unknown): boolean => {
    try {
      return isSame(coerce(given as string), stored);
    } catch {
      // `BigInt` throws for most values.
      return false;
    }
  };
  return COERCIONS.find(([, coerce]) => gives(coerce))?.[0];
}
