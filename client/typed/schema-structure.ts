/**
 * The structure of a schema of Zod 3 or 4, Valibot or ArkType, which the Standard Schema interface
 * does not show. It is only read.
 */

/** The libraries are no dependencies, so their types are not available. */
export type SchemaNode = any;

type Children = (name: string | number) => SchemaNode;

const zodDefOf = (node: SchemaNode): SchemaNode => node["_zod"]?.def ?? node["_def"];

/** The schema that first gets the same value, as that within `optional` or a pipe does. */
function innerOf(node: SchemaNode): SchemaNode {
  const def = zodDefOf(node);
  if (def?.typeName === "ZodBranded") return def.type;
  if (def !== undefined) return def.innerType ?? def.in ?? def.schema;
  if (typeof node["~run"] === "function") return node.pipe?.[0] ?? node.wrapped;
  return node.kind === "alias" ? node.resolution : undefined;
}

/** The schema, and those within it that get the same value. */
function layersOf(schema: SchemaNode): readonly SchemaNode[] {
  const layers: SchemaNode[] = [];
  for (let node = schema; node !== undefined; node = innerOf(node)) layers.push(node);
  return layers;
}

const knownChildren = new WeakMap<object, Children | undefined>();

/** The schemas of the fields or items. Undefined for a union, and for an unknown structure. */
export function childrenOf(schema: SchemaNode): Children | undefined {
  if (!knownChildren.has(schema)) knownChildren.set(schema, readChildren(layersOf(schema).at(-1)));
  return knownChildren.get(schema);
}

function readChildren(node: SchemaNode): Children | undefined {
  const def = zodDefOf(node);
  if (def !== undefined) return zodChildren(node, def);
  if (typeof node["~run"] === "function") return valibotChildren(node);
  return node.kind === "intersection" ? arkTypeChildren(node.inner?.structure) : undefined;
}

/** Both versions of Zod use these names. */
function zodChildren(node: SchemaNode, def: SchemaNode): Children | undefined {
  // In Zod 3, an object that ignores other fields has this too.
  const rest: SchemaNode =
    def.catchall?.["_def"]?.typeName === "ZodNever" ? undefined : def.catchall;
  if (def.shape) return (name) => (node.shape ?? def.shape)[name] ?? rest;
  if (def.items) return (index) => def.items[index] ?? def.rest;
  const item: SchemaNode = def.element ?? def.valueType ?? node.element;
  return item && (() => item);
}

function valibotChildren(node: SchemaNode): Children | undefined {
  const item: SchemaNode = node.item ?? node.value;
  const named: SchemaNode = node.entries ?? node.items;
  return item ? () => item : named && ((name: string | number) => named[name] ?? node.rest);
}

function arkTypeChildren(structure: SchemaNode): Children | undefined {
  if (!structure) return undefined;
  const { props, sequence, index = [] } = structure;
  return (name) =>
    (props as SchemaNode[]).find(({ key }) => key === name)?.value ??
    sequence?.prefix?.[name] ??
    sequence?.element ??
    (index as SchemaNode[]).find(({ signature }) => signature.allows(name))?.value;
}

/** Whether the schema replaces an invalid value, as Zod's `catch` and Valibot's `fallback` do. */
export const isFallback = (schema: SchemaNode): boolean =>
  layersOf(schema).some((node) => "fallback" in node || "catchValue" in (zodDefOf(node) ?? {}));

/** Undefined unless the schema is a union. */
export function optionsOf(schema: SchemaNode): readonly SchemaNode[] | undefined {
  const node: SchemaNode = layersOf(schema).at(-1);
  const isOfValibot = node.type === "union" || node.type === "variant";
  const ofOthers = node.kind === "union" ? node.branches : isOfValibot && node.options;
  const options: unknown = zodDefOf(node)?.options ?? ofOthers;
  return Array.isArray(options) ? options : undefined;
}
