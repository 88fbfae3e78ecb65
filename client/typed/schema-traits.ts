/**
 * What a schema may do beyond checking types, removing unknown fields and adding defaults. A read
 * or write leaves out the precautions against what its schema cannot do. The traits come from the
 * structure of Zod, Valibot and ArkType. A schema with any unknown or wrapped part has all of them.
 */
import type { StandardSchema } from "./schema.ts";
import {
  isOriginalArkType,
  isOriginalValibot,
  isOriginalZod3,
  isOriginalZod4,
} from "./schema-origin.ts";

export interface Traits {
  /** The schema may replace a valid field, as `trim` does. */
  readonly replacesValues: boolean;
  /** The schema may change its argument in place. */
  readonly changesInput: boolean;
  /**
   * The result for one field may depend on other fields, or on what is not stored, such as the
   * identity of an object or a symbol key.
   */
  readonly spansFields: boolean;
  /** The schema may create a `Date`, or another type that JSON lacks, from a stored field. */
  readonly createsTypes: boolean;
}

/** The libraries are no dependencies, so their types are not available. */
type Node = any;

/** What a node does itself, and the schemas within it. */
interface Part {
  readonly traits: readonly (keyof Traits)[];
  readonly children: readonly Node[];
}

const REPLACES: Part["traits"] = ["replacesValues"];
const SPANS: Part["traits"] = ["spansFields"];
/** A function of the application gets an object. */
const CHECKS_OBJECT: Part["traits"] = ["replacesValues", "changesInput", "spansFields"];
const ALL: Traits = {
  replacesValues: true,
  changesInput: true,
  spansFields: true,
  createsTypes: true,
};

/** A function such as that of `z.late.object` may make new nodes without end. */
const MAX_NODES = 10_000;

const known = new WeakMap<StandardSchema, Traits>();

/**
 * Call it at the first use: until then, a recursive schema may name one that is not yet defined.
 */
export function traitsOf(schema: StandardSchema): Traits {
  let traits = known.get(schema);
  if (traits === undefined) known.set(schema, (traits = readTraits(schema)));
  return traits;
}

function readTraits(schema: Node): Traits {
  const partOf = READERS.get(schema["~standard"].vendor);
  const nodes = new Set<Node>([schema]);
  const found = new Set<keyof Traits>();
  try {
    // The loop also visits the nodes that it adds.
    for (const node of nodes) {
      const part = partOf?.(node);
      if (part === undefined || nodes.size > MAX_NODES) return ALL;
      for (const trait of part.traits) found.add(trait);
      for (const child of part.children) if (child) nodes.add(child);
    }
  } catch {
    // Another release of the library may have another structure.
    return ALL;
  }
  return {
    replacesValues: found.has("replacesValues"),
    changesInput: found.has("changesInput"),
    spansFields: found.has("spansFields"),
    createsTypes: found.has("createsTypes"),
  };
}

const words = (text: string): ReadonlySet<unknown> => new Set(text.split(" "));

/** The names of types in Zod 4 and Valibot, and in lower case those of Zod 3. */
const PRIMITIVES = words(
  "string number bigint boolean null undefined void never nan literal enum nativeenum picklist " +
    "template_literal",
);
const LEAVES = words("date any unknown instance");
const CONTAINERS = words(
  "object strict_object loose_object object_with_rest array tuple strict_tuple loose_tuple " +
    "tuple_with_rest record set map optional exact_optional undefinedable nullable nullish " +
    "nonoptional non_optional non_nullable non_nullish default prefault readonly branded " +
    "union variant discriminatedunion",
);
const isKnown = (type: unknown): boolean =>
  PRIMITIVES.has(type) || LEAVES.has(type) || CONTAINERS.has(type);

/** Two options of a union may accept the same object, and return different results. */
const overlapOf = (types: readonly unknown[]): Part["traits"] =>
  types.filter((type) => !PRIMITIVES.has(type) && type !== "date").length > 1 ? SPANS : [];

/** A read makes new objects, which equal no constant of a schema. */
const constantsOf = (values: readonly unknown[]): Part["traits"] =>
  values.some((value) => Object(value) === value) ? SPANS : [];

/** Any other class may define `Symbol.hasInstance`. */
const STORED_CLASSES = new Set<unknown>([Array, Date, Uint8Array]);
const classOf = (type: unknown): Part["traits"] => (STORED_CLASSES.has(type) ? [] : SPANS);

const ZOD_CHECKS = words(
  "less_than greater_than multiple_of number_format bigint_format min_size max_size size_equals " +
    "min_length max_length length_equals string_format",
);
const coercionOf = (type: string, def: Node): Part["traits"] => {
  if (def.coerce !== true) return [];
  return type === "date" || type === "bigint" ? [...REPLACES, "createsTypes"] : REPLACES;
};

/** The target of a getter may be assigned later, or be a new schema at each call. */
const hasGetter = (fields: object): boolean =>
  Reflect.ownKeys(fields).some((name) => "get" in Object.getOwnPropertyDescriptor(fields, name)!);

/** Zod 4 calls the getters of a shape at its first read, and keeps their results. */
function mayCallGetter(def: Node): boolean {
  const shape: Node = Object.getOwnPropertyDescriptor(def, "shape");
  if (shape === undefined) return false;
  const fields: Node = shape.get === undefined ? shape.value : shape.get.raw;
  return fields === undefined || hasGetter(fields);
}

function zod4Part(schema: Node): Part | undefined {
  if (mayCallGetter(schema["_zod"].def) || !isOriginalZod4(schema)) return undefined;
  const node: Node = schema["_zod"];
  const { def } = node;
  const isInstance = def.type === "custom" && node.bag.Class !== undefined;
  // `lazy` counts as unknown: Zod keeps the first result of its function, which may not be ready
  // yet.
  if (!isKnown(def.type) && !isInstance) return undefined;
  const checks = ((def.checks ?? []) as Node[]).map((check) => check["_zod"].def);
  const isPrimitive = PRIMITIVES.has(def.type);
  if (!isPrimitive && checks.some(({ check }) => check === "overwrite")) return undefined;
  const hasCode = checks.some(({ check }) => !ZOD_CHECKS.has(check));
  const normalizes = [def, ...checks].some(({ format }) => format === "url");
  const options: Node[] = def.options ?? [];
  const isDiscriminated = def.discriminator !== undefined && def.unionFallback !== true;
  return {
    traits: [
      ...coercionOf(def.type, def),
      ...constantsOf(Object.values(def.values ?? def.entries ?? {})),
      ...(isInstance ? classOf(node.bag.Class) : []),
      ...(Object.getOwnPropertySymbols(def.shape ?? {}).length > 0 ? SPANS : []),
      ...(hasCode || normalizes ? (isPrimitive ? REPLACES : CHECKS_OBJECT) : []),
      ...(isDiscriminated ? [] : overlapOf(options.map((one) => one["_zod"].def.type))),
      ...(def.keyType && traitsOf(def.keyType).replacesValues ? SPANS : []),
    ],
    children: [
      ...Object.values(def.shape ?? {}),
      ...(def.items ?? []),
      ...options,
      ...["innerType", "catchall", "element", "rest", "keyType", "valueType"].map((at) => def[at]),
    ],
  };
}

const zod3Type = (node: Node): string => node["_def"].typeName.slice("Zod".length).toLowerCase();
const ZOD_3_REPLACING = words("trim toLowerCase toUpperCase");

function zod3Part(node: Node): Part | undefined {
  if (!isOriginalZod3(node)) return undefined;
  const def: Node = node["_def"];
  const type = zod3Type(node);
  if (type === "effects" && def.effect.type === "refinement") {
    const traits = PRIMITIVES.has(zod3Type(def.schema)) ? [] : CHECKS_OBJECT;
    return { traits, children: [def.schema] };
  }
  const shape: object = def.shape?.() ?? {};
  if (!isKnown(type) || hasGetter(shape)) return undefined;
  const checks: Node[] = def.checks ?? [];
  const options: Node[] = def.options ?? [];
  const replaces = checks.some(({ kind }) => ZOD_3_REPLACING.has(kind));
  return {
    traits: [
      ...coercionOf(type, def),
      ...constantsOf([def.value, ...Object.values(def.values ?? {})]),
      ...(replaces ? REPLACES : []),
      ...(type === "union" ? overlapOf(options.map(zod3Type)) : []),
      ...(def.keyType && traitsOf(def.keyType).replacesValues ? SPANS : []),
    ],
    children: [
      ...Object.values(shape),
      ...(def.items ?? []),
      ...options,
      ...["innerType", "catchall", "type", "rest", "keyType", "valueType"].map((at) => def[at]),
    ],
  };
}

const VALIBOT_CHECKS = words(
  "length min_length max_length non_empty size min_size max_size min_value max_value gt_value " +
    "lt_value",
);
const VALIBOT_MARKERS = words("brand flavor readonly");
const VALIBOT_REPLACING = words("trim trim_start trim_end to_lower_case to_upper_case normalize");

function valibotPart(node: Node): Part | undefined {
  if (node.kind !== "schema" || node.async !== false || "fallback" in node) return undefined;
  if (![node, ...(node.pipe ?? [])].every(isOriginalValibot)) return undefined;
  if (node.pipe !== undefined) return valibotPipe(node.type, node.pipe);
  if (!isKnown(node.type) || hasGetter(node.entries ?? {})) return undefined;
  const options: Node[] = node.type === "union" || node.type === "variant" ? node.options : [];
  const key: Node = node.type === "variant" ? undefined : node.key;
  return {
    traits: [
      ...(node.type === "union" ? overlapOf(options.map(({ type }) => type)) : []),
      ...(PRIMITIVES.has(node.type) ? constantsOf(node.options ?? [node.literal]) : []),
      ...(node.type === "instance" ? classOf(node.class) : []),
      ...(key && traitsOf(key).replacesValues ? SPANS : []),
    ],
    children: [
      ...Object.values(node.entries ?? {}),
      ...(node.items ?? []),
      ...options,
      ...["wrapped", "item", "rest", "value"].map((at) => node[at]),
      key,
    ],
  };
}

function valibotPipe(type: string, [first, ...actions]: readonly Node[]): Part | undefined {
  const isPrimitive = PRIMITIVES.has(type);
  const traits: (keyof Traits)[] = [];
  for (const { kind, type: action } of actions) {
    if (kind === "metadata" || VALIBOT_MARKERS.has(action) || VALIBOT_CHECKS.has(action)) continue;
    const replaces = isPrimitive && VALIBOT_REPLACING.has(action);
    if (kind !== "validation" && !replaces) return undefined;
    if (!isPrimitive) traits.push(...CHECKS_OBJECT);
    else if (replaces || action === "raw_check") traits.push(...REPLACES);
  }
  return { traits, children: [first] };
}

const ARKTYPE_CHECKS = words(
  "domain index sequence pattern divisor min max minLength maxLength exactLength before after " +
    "predicate",
);

/** The `references` of a node are all nodes within it. */
function arkTypePart(node: Node): Part | undefined {
  if (!isOriginalArkType(node)) return undefined;
  const { kind, inner, references: children } = node;
  if (kind === "unit") return { traits: constantsOf([inner.unit]), children };
  if (kind === "proto") return { traits: classOf(inner.proto), children };
  if (kind === "required" || kind === "optional")
    return { traits: typeof inner.key === "symbol" ? SPANS : [], children };
  if (kind === "alias") return { traits: [], children: [node.resolution] };
  if (kind === "intersection") {
    const isPrimitive = PRIMITIVES.has(inner.domain?.domain);
    if (inner.predicate && !isPrimitive) return { traits: CHECKS_OBJECT, children };
    // The properties of an array, a date or bytes are not stored.
    return { traits: inner.proto && inner.structure?.inner.required ? SPANS : [], children };
  }
  if (kind === "structure") {
    // An application may configure ArkType not to copy a value before it changes it.
    const parts: Node[] = inner.optional ?? [];
    const hasDefault = parts.some((one) => "default" in one.inner) || inner.sequence?.defaultables;
    return {
      traits: hasDefault || inner.undeclared === "delete" ? ["changesInput"] : [],
      children,
    };
  }
  if (kind === "union") {
    const objects = (node.branches as Node[]).filter((branch) => branch.inner.structure);
    return { traits: objects.length > 1 ? SPANS : [], children };
  }
  return ARKTYPE_CHECKS.has(kind) ? { traits: [], children } : undefined;
}

const READERS = new Map<unknown, (node: Node) => Part | undefined>([
  ["zod", (node) => ("_zod" in node ? zod4Part(node) : zod3Part(node))],
  ["valibot", valibotPart],
  ["arktype", arkTypePart],
]);
