/**
 * The structure of a schema of Zod 3 or 4, Valibot or ArkType, which the Standard Schema interface
 * does not show. It is only read.
 */
import { type Issue, type Result, resultOf, type StandardSchema } from "./schema.ts";

/** The libraries are no dependencies, so their types are not available. */
export type SchemaNode = any;

/** One of the steps that a schema applies to a value, in order. */
export type Step =
  | { readonly type: "rule" | "transform"; readonly run: (value: unknown) => Result }
  | { readonly type: "children"; readonly child: (name: string | number) => SchemaNode }
  | { readonly type: "union"; readonly options: readonly SchemaNode[] }
  | { readonly type: "intersection"; readonly options: readonly SchemaNode[] }
  | { readonly type: "any" }
  /** A schema that has no fields, or whose structure is not known. */
  | { readonly type: "opaque"; readonly schema: StandardSchema };

/** A lazy schema may make new nodes at each call, but `moved-fields.ts` compares them. */
const knownSteps = new WeakMap<object, readonly Step[]>();

export function stepsOf(node: SchemaNode): readonly Step[] {
  if (!knownSteps.has(node)) knownSteps.set(node, readSteps(node));
  return knownSteps.get(node)!;
}

const PRIMITIVE = /^(zod)?(string|number|bigint|boolean|date|domain)$/i;

/** Whether a step accepts every value of its type. */
export function checksOnlyType(one: Step): boolean {
  if (one.type !== "opaque") return one.type === "any";
  const node: SchemaNode = one.schema;
  const def: SchemaNode = node["_zod"]?.def ?? node["_def"];
  if (def === undefined) return PRIMITIVE.test(node.kind === "schema" ? node.type : node.kind);
  return PRIMITIVE.test(def.typeName ?? def.type) && !def.format && !def.checks?.length;
}

function readSteps(node: SchemaNode): readonly Step[] {
  if (node["_zod"]?.def !== undefined) return zod4Steps(node);
  if (node["_def"]?.typeName !== undefined) return zod3Steps(node);
  if (typeof node["~run"] === "function") return valibotSteps(node);
  return node["~standard"]?.vendor === "arktype" ? arkTypeSteps(node) : opaque(node);
}

const opaque = (schema: SchemaNode): Step[] => [{ type: "opaque", schema }];
const union = (options: readonly SchemaNode[]): Step[] => [{ type: "union", options }];
const children = (child: (name: string | number) => SchemaNode): Step[] => [
  { type: "children", child },
];
const step = (isTransform: boolean, run: (value: unknown) => Result): Step => ({
  type: isTransform ? "transform" : "rule",
  run,
});

const ACCEPTS_ALL = new Set(["any", "unknown", "ZodAny", "ZodUnknown"]);

/** Both versions of Zod use these names. */
function zodSteps(node: SchemaNode, def: SchemaNode): readonly Step[] {
  if (ACCEPTS_ALL.has(def.typeName ?? def.type)) return [{ type: "any" }];
  if (def.innerType) return stepsOf(def.innerType);
  if (def.getter) return stepsOf(def.getter());
  if (def.left) return [{ type: "intersection", options: [def.left, def.right] }];
  if (def.options) return union(def.options);
  // In Zod 3, an object that ignores other fields has this too.
  const rest: SchemaNode =
    def.catchall?.["_def"]?.typeName === "ZodNever" ? undefined : def.catchall;
  if (def.shape) return children((name) => (node.shape ?? def.shape)[name] ?? rest);
  if (def.items) return children((index) => def.items[index] ?? def.rest);
  const item: SchemaNode = def.element ?? def.valueType ?? node.element;
  if (item) return children(() => item);
  if (!def.in && !def.transform) return opaque(node);
  const transform = step(true, (value) => zodResult(value, (ctx) => def.transform(value, ctx)));
  if (!def.in) return [transform];
  return [...stepsOf(def.in), ...(def.transform ? [transform] : []), ...stepsOf(def.out)];
}

function zodResult(value: unknown, run: (context: { value: unknown }) => unknown): Result {
  const issues: Issue[] = [];
  const context = { value, issues, path: [], addIssue: (issue: Issue) => issues.push(issue) };
  const result = run(context);
  return issues.length === 0 ? { value: result } : { issues };
}

function zod4Steps(node: SchemaNode): readonly Step[] {
  const { def } = node["_zod"];
  const checks = ((def.checks ?? []) as SchemaNode[]).map(({ _zod: check }) =>
    step(check.def?.check === "overwrite", (value) =>
      zodResult(value, (context) => {
        if (check.def?.when?.(context) !== false) check.check(context);
        return context.value;
      }),
    ),
  );
  return [...zodSteps(node, def), ...checks];
}

function zod3Steps(node: SchemaNode): readonly Step[] {
  const def: SchemaNode = node["_def"];
  if (def.typeName === "ZodBranded") return stepsOf(def.type);
  if (def.typeName !== "ZodEffects") return zodSteps(node, def);
  const { type, refinement, transform } = def.effect;
  const effect = step(type !== "refinement", (value) =>
    zodResult(value, (context) => (refinement ?? transform)(value, context)),
  );
  const inner = stepsOf(def.schema);
  return type === "preprocess" ? [effect, ...inner] : [...inner, effect];
}

/** Valibot calls these transformations, but they change only the type. */
const VALIBOT_MARKERS = new Set(["brand", "flavor", "readonly"]);

function valibotSteps(node: SchemaNode): readonly Step[] {
  if (node.pipe) return (node.pipe as SchemaNode[]).flatMap(valibotSteps);
  if (node.kind === "metadata" || VALIBOT_MARKERS.has(node.type)) return [];
  if (node.kind !== "schema") {
    const run = (value: unknown): Result => node["~run"]({ typed: true, value }, {});
    return [step(node.kind === "transformation", run)];
  }
  if (ACCEPTS_ALL.has(node.type)) return [{ type: "any" }];
  if (node.wrapped) return stepsOf(node.wrapped);
  if (node.getter?.length === 0) return stepsOf(node.getter());
  if (node.type === "intersect") return [{ type: "intersection", options: node.options }];
  if (node.type === "union" || node.type === "variant") return union(node.options);
  if (node.item ?? node.value) return children(() => node.item ?? node.value);
  const named: SchemaNode = node.entries ?? node.items;
  return named ? children((name) => named[name] ?? node.rest) : opaque(node);
}

function arkTypeSteps(node: SchemaNode): readonly Step[] {
  const { kind, inner } = node;
  const applied = (method: "narrow" | "pipe", callback: unknown): Step =>
    step(method === "pipe", (value) => resultOf(node.$.type("unknown")[method](callback), value));
  if (kind === "alias") return stepsOf(node.resolution);
  if (kind === "union") return union(node.branches);
  if (kind === "morph") {
    const stages: SchemaNode[] = [inner.in, ...inner.morphs].filter(Boolean);
    return stages.flatMap((one) => ("~standard" in one ? stepsOf(one) : [applied("pipe", one)]));
  }
  if (kind !== "intersection") return opaque(node);
  const predicates: SchemaNode[] = inner.predicate ?? [];
  const rules = predicates.map(({ predicate }) => applied("narrow", predicate));
  if (!inner.structure) return [step(false, (value) => resultOf(node, value))];
  const { props, sequence, index = [] } = inner.structure;
  const child = (name: string | number): SchemaNode =>
    (props as SchemaNode[]).find(({ key }) => key === name)?.value ??
    sequence?.prefix?.[name] ??
    sequence?.element ??
    (index as SchemaNode[]).find(({ signature }) => signature.allows(name))?.value;
  return [...children(child), ...rules];
}
