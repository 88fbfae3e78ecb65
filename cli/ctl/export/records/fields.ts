/** What a collection's schema says about the top-level fields of its values. */
import { fieldAt, isSame } from "../../../../client/typed/fields.ts";
import {
  accepts,
  gives,
  isSchema,
  type StandardSchema,
  validated,
} from "../../../../client/typed/schema.ts";
import { childrenOf, optionsOf } from "../../../../client/typed/schema-structure.ts";
import type { LoadedCollection } from "../../../collections/load.ts";
import { type Fields, isFields } from "../record.ts";
import type { CellType } from "./cells.ts";

/** How a field can have no value. */
export interface Absence {
  /** What the field makes of NULL. `default` is a value that it would put in NULL's place. */
  readonly ofNull: "null" | "absent" | "default" | "refused" | "unknown";
  readonly isOptional: boolean;
}

/** JSON Schema has no name for these types, so a field's own schema is asked with a sample. */
const SAMPLES: readonly (readonly [CellType, () => unknown])[] = [
  ["date", () => new Date(1e12)],
  ["bigint", () => 1n],
  ["bytes", () => Uint8Array.of(1)],
];
const OF_JSON_TYPE: Readonly<Record<string, CellType>> = {
  string: "string",
  number: "number",
  integer: "integer",
  boolean: "boolean",
  array: "json",
  object: "json",
};
/** A schema may refer to itself. */
const MAX_DEPTH = 16;

export class SchemaFields {
  /** Whether the JSON Schema describes one kind of object, so that `lacks` holds for all values. */
  readonly isOneObject: boolean;
  readonly #schema: StandardSchema | undefined;
  readonly #root: Fields | undefined;
  readonly #generated = new Map<string, boolean>();

  constructor({ schema, jsonSchema }: LoadedCollection) {
    [this.#schema, this.#root] = [schema, jsonSchema()];
    const [only, other] = this.#branches(this.#root);
    this.isOneObject = other === undefined && only?.["type"] === "object";
  }

  /** The fields that the JSON Schema names. */
  names(): string[] {
    const all = this.#branches(this.#root).flatMap(({ properties }) =>
      Object.keys(properties ?? {}),
    );
    return [...new Set(all)];
  }

  /** Whether the schema has a field of this name. */
  has(name: string): boolean {
    if (this.#root !== undefined) return this.#described(name).length > 0;
    // A schema for all other fields is found under any name.
    return this.#schemasOf(name).some((one) => !this.#schemasOf("\0").includes(one));
  }

  /** Whether the schema has no use for such a field. False if that is unknown. */
  lacks(name: string): boolean {
    if (this.#root === undefined || this.has(name)) return false;
    const objects = this.#branches(this.#root).filter(({ type }) => type === "object");
    const isOpen = ({ additionalProperties: others }: Fields): boolean =>
      others !== undefined && others !== false;
    return objects.length > 0 && !objects.some(isOpen);
  }

  /**
   * Undefined if the schema does not decide the type. With `by-schema` it takes a text that it
   * turns into another type.
   */
  typeOf(name: string): CellType | "by-schema" | undefined {
    const described = this.#described(name);
    const types = new Set(described.flatMap(jsonTypesOf));
    types.delete("null");
    if (types.has("number")) types.delete("integer");
    const cellTypes = new Set([...types].map((type) => OF_JSON_TYPE[type]));
    const [only] = cellTypes;
    if (cellTypes.size !== 1) return undefined;
    if (only !== undefined) return only;
    const [schema] = this.#schemasOf(name);
    if (schema === undefined || accepts(schema, "any text")) return undefined;
    // A schema that coerces also accepts samples of other types.
    return SAMPLES.find(([, sample]) => gives(schema, sample(), sample()))?.[0] ?? "by-schema";
  }

  /** Whether a field of the key stays in the value: the schema names it, or takes any field. */
  keepsKey(name: string): boolean {
    if (this.#schema === undefined || this.has(name)) return true;
    const isAny = (node: unknown): boolean =>
      node === true || (isFields(node) && Object.keys(node).every((one) => one === "$schema"));
    return this.#branches(this.#root).some(
      (one) => isAny(one) || isAny(one["additionalProperties"]),
    );
  }

  absenceOf(name: string): Absence {
    const schemas = this.#schemasOf(name);
    if (schemas.length === 0) return { ofNull: "unknown", isOptional: true };
    const objects = this.#branches(this.#root);
    const isOptional =
      this.#root === undefined
        ? schemas.some((one) => accepts(one, undefined))
        : !objects.every(({ required }) => (required as string[] | undefined)?.includes(name));
    // A schema that coerces takes anything for a text or a number, so it must keep what it gets.
    if (schemas.some((one) => gives(one, null, null))) return { ofNull: "null", isOptional };
    if (!isOptional) return { ofNull: "refused", isOptional };
    const hasDefault =
      schemas.some((one) => accepts(one, undefined) && !gives(one, undefined, undefined)) ||
      objects.some(({ properties }) => fieldAt(properties, [name, "default"]) !== undefined);
    return { ofNull: hasDefault ? "default" : "absent", isOptional };
  }

  /** Whether the schema fills a missing field with a new value each time, such as an id. */
  isGenerated(name: string): boolean {
    const [schema] = this.#schemasOf(name);
    if (schema === undefined || !accepts(schema, undefined)) return false;
    if (!this.#generated.has(name)) {
      const first = validated(schema, undefined);
      // The default may be the time.
      for (const then = Date.now(); Date.now() === then;);
      this.#generated.set(name, !isSame(first, validated(schema, undefined)));
    }
    return this.#generated.get(name)!;
  }

  #schemasOf(name: string): StandardSchema[] {
    if (this.#schema === undefined) return [];
    const objects = optionsOf(this.#schema) ?? [this.#schema];
    return objects.map((one): unknown => childrenOf(one)?.(name)).filter(isSchema);
  }

  #described(name: string): Fields[] {
    return this.#branches(this.#root).flatMap(({ properties }) =>
      isFields(properties) && Object.hasOwn(properties, name)
        ? this.#branches(properties[name])
        : [],
    );
  }

  /** The alternatives of a JSON Schema, without references. */
  #branches(node: unknown, depth: number = 0): Fields[] {
    if (!isFields(node) || depth > MAX_DEPTH) return [];
    const { $ref, anyOf, oneOf, allOf } = node;
    if (typeof $ref === "string") {
      const steps = $ref.split("/").slice(1);
      const target = steps.reduce((at, step) => at?.[step] as Fields | undefined, this.#root);
      return this.#branches(target, depth + 1);
    }
    const parts = anyOf ?? oneOf ?? allOf;
    return Array.isArray(parts) ? parts.flatMap((part) => this.#branches(part, depth + 1)) : [node];
  }
}

/** `any` if the JSON Schema names none. */
function jsonTypesOf(node: Fields): string[] {
  if (node["type"] !== undefined) return [node["type"] as string | string[]].flat();
  const values = "const" in node ? [node["const"]] : (node["enum"] as unknown[] | undefined);
  return values?.map((value) => (value === null ? "null" : typeof value)) ?? ["any"];
}
