/**
 * A transformed value has passed the rules of the field in which it was read. In another field, or
 * in another option of a union, it must pass the rules of that one.
 */
import { childrenOf, copyOf, isSame, fieldAt, type Path } from "../../fields.ts";
import { possibleInputs } from "./possible-inputs.ts";
import { accepts, resultOf } from "../../schema.ts";
import { checksOnlyType, type SchemaNode, type Step, stepsOf } from "../../schema-structure.ts";

const isTransform = ({ type }: Step): boolean => type === "transform";

/**
 * Returns a function that lists the schemas with a transform that may have made the field at a path
 * of `output`. The options of a union are examined once for each object, however many paths it has.
 */
export function transformsIn(
  schema: SchemaNode,
  output: unknown,
): (path: Path) => readonly object[] {
  const known = new Map<Step, Map<unknown, readonly SchemaNode[]>>();
  function optionsOf(step: Step, field: unknown): readonly SchemaNode[] {
    if (!("options" in step)) return [];
    if (step.type === "intersection") return step.options;
    if (!known.has(step)) known.set(step, new Map());
    const byField = known.get(step)!;
    if (!byField.has(field))
      byField.set(
        field,
        step.options.filter((option) => hasTagsOf(option, field)),
      );
    return byField.get(field)!;
  }
  const schemasOfChild = (node: SchemaNode, field: unknown, name: Path[number]): SchemaNode[] =>
    stepsOf(node).flatMap((step): SchemaNode[] =>
      step.type === "children"
        ? [step.child(name)].filter((child) => child !== undefined)
        : optionsOf(step, field).flatMap((option) => schemasOfChild(option, field, name)),
    );
  return (path) => {
    let nodes: readonly SchemaNode[] = [schema];
    let field = output;
    try {
      for (const name of path) {
        nodes = [...new Set(nodes.flatMap((node) => schemasOfChild(node, field, name)))];
        field = fieldAt(field, [name]);
      }
      return nodes.flatMap((node) => transformsOf(node, field));
    } catch {
      // `enclosing-rules.ts` treats a structure that cannot be read as hidden.
      return [];
    }
  };
}

/** Returns a test of whether a field has a transform, and no schema that encloses it has one. */
export function ownTransformsIn(schema: SchemaNode, output: unknown): (path: Path) => boolean {
  const transformsAt = transformsIn(schema, output);
  return (path) =>
    transformsAt(path).length > 0 &&
    path.every((_, length) => transformsAt(path.slice(0, length)).length === 0);
}

/** `node` if it transforms. A union stands for its only option that can have made `field`. */
function transformsOf(node: SchemaNode, field: unknown): readonly object[] {
  const steps = stepsOf(node);
  if (steps.some(isTransform)) return [node];
  const [first] = steps;
  if (first?.type !== "union") return [];
  const options = first.options.filter((option) => !isSimple(option) || accepts(option, field));
  return options.length === 1 ? transformsOf(options[0], field) : [];
}

/**
 * Whether `option` accepts the children of `field` that can tell options apart, such as literals.
 */
function hasTagsOf(option: SchemaNode, field: unknown): boolean {
  const [first] = stepsOf(option);
  if (first?.type !== "children" || Array.isArray(field)) return true;
  return childrenOf(field).every(([name, child]) => {
    const node: SchemaNode = first.child(name);
    return (
      typeof child === "object" || node === undefined || !isSimple(node) || accepts(node, child)
    );
  });
}

const isSimple = (node: SchemaNode): boolean =>
  stepsOf(node).every((step) =>
    step.type === "union" ? step.options.every(isSimple) : step.type === "opaque",
  );

/** True also if `node` only wraps `origin`, as `optional` does. */
export const addsNoStep = (node: SchemaNode, origin: SchemaNode): boolean =>
  stepsOf(node).every((step) => stepsOf(origin).includes(step));

/**
 * Whether `field` is a valid output of `node`. Rules before its transform need an input, unless
 * they belong to one of the `origins`, with which the field was read.
 */
export function isOutputOf(
  node: SchemaNode,
  field: unknown,
  inputs: readonly unknown[],
  origins: readonly object[],
): boolean {
  const steps = stepsOf(node);
  const last = steps.findLastIndex(isTransform);
  const hasPassed = origins.some((origin) =>
    steps.slice(0, last + 1).every((step, at) => stepsOf(origin)[at] === step),
  );
  const holds = (step: Step, at: number): boolean => {
    if (at <= last) return hasPassed || isTransform(step) || checksOnlyType(step);
    if (step.type === "opaque") return accepts(step.schema, copyOf(field));
    return step.type === "rule" && step.run(copyOf(field)).issues === undefined;
  };
  const gives = (input: unknown): boolean =>
    accepts(node, copyOf(input)) && isSame(resultOf(node, copyOf(input)).value, field);
  try {
    if (inputs.some(gives) || steps.every(holds)) return true;
    // The rules may reject the field as a placeholder, so the transforms run without them.
    let result = copyOf(field);
    for (const step of steps) if (step.type === "transform") result = step.run(result).value;
    return possibleInputs({ input: field, result, output: field }, [[]], () => undefined).some(
      gives,
    );
  } catch {
    // A rule or a transform may reject a value by throwing.
    return false;
  }
}
