/**
 * A transformed value has passed the rules of the field in which it was read. In another field, or
 * in another option of a union, it must pass the rules of that one.
 */
import { childrenOf, copyOf, isSame, fieldAt, type Path } from "./fields.ts";
import { possibleInputs } from "./possible-inputs.ts";
import { accepts, resultOf } from "./schema.ts";
import { checksOnlyType, type SchemaNode, type Step, stepsOf } from "./schema-structure.ts";

const isTransform = ({ type }: Step): boolean => type === "transform";

/** The schemas with a transform that may have made the field at `path` of `output`. */
export function transformsAt(schema: SchemaNode, output: unknown, path: Path): readonly object[] {
  function visit(node: SchemaNode, field: unknown, depth: number): object[] {
    if (node === undefined) return [];
    if (depth === path.length) return stepsOf(node).some(isTransform) ? [node] : [];
    const name = path[depth]!;
    return stepsOf(node).flatMap((step) => {
      if (step.type === "children")
        return visit(step.child(name), fieldAt(field, [name]), depth + 1);
      if (!("options" in step)) return [];
      return step.options
        .filter((option) => step.type === "intersection" || hasTagsOf(option, field))
        .flatMap((option) => visit(option, field, depth));
    });
  }
  try {
    return visit(schema, output, 0);
  } catch {
    // `enclosing-rules.ts` treats a structure that cannot be read as hidden.
    return [];
  }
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

/** Whether `field` is a valid output of `node`. Rules before its transform need an input. */
export function isOutputOf(node: SchemaNode, field: unknown, inputs: readonly unknown[]): boolean {
  const steps = stepsOf(node);
  const last = steps.findLastIndex(isTransform);
  const holds = (step: Step, at: number): boolean => {
    if (at <= last) return isTransform(step) || checksOnlyType(step);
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
