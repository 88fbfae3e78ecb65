/**
 * A validation with placeholders says nothing about a rule that has seen one, such as a rule across
 * two fields. This applies those rules again, to the value that would be stored.
 */
import { childrenOf, copyOf, isSame, partAt, type Path, type PathSet } from "./parts.ts";
import { accepts } from "./schema.ts";
import { type SchemaNode, type Step, stepsOf } from "./schema-structure.ts";

export interface Trial {
  /** The value with placeholders, which the schema has accepted. */
  readonly input: unknown;
  /** What the schema has made of `input`. */
  readonly result: unknown;
  /** `result` with the real final parts. */
  readonly output: unknown;
  readonly final: PathSet;
  /** Whether a read has returned exactly this part of `output`. Known for `uncheckableAround`. */
  readonly wasRead: (path: Path) => boolean;
}

const isTransform = ({ type }: Step): boolean => type === "transform";
const hasChildren = ({ type }: Step): boolean => type === "children";

/** The schemas that these steps apply to one field or item. */
const nodesAt = (steps: readonly Step[], name: string | number): SchemaNode[] =>
  steps.flatMap((step) => (step.type === "children" ? (step.child(name) ?? []) : []));

/** The parts that enclose `final` ones, and whose rules may be hidden or may need their input. */
export function uncheckableAround(schema: SchemaNode, final: readonly Path[]): readonly Path[] {
  const found = new Map<string, Path>();
  function visit(node: SchemaNode, path: Path, depth: number): void {
    if (depth === path.length) return;
    const steps = stepsOf(node);
    const isHidden = steps.some((step) => step.type === "opaque" || isTransform(step));
    if (isHidden || steps.filter(hasChildren).length > 1)
      found.set(JSON.stringify(path.slice(0, depth)), path.slice(0, depth));
    for (const step of steps)
      if (step.type === "union") for (const option of step.options) visit(option, path, depth);
    for (const child of nodesAt(steps, path[depth]!)) visit(child, path, depth + 1);
  }
  try {
    for (const path of final) visit(schema, path, 0);
    return [...found.values()];
  } catch {
    // Another version of a library may have another structure, which must not fail a read.
    return [[]];
  }
}

/**
 * False if a rule fails, and also if the schema does not show its rules. `isInput` says that a
 * transform of an enclosing value follows.
 */
export function rulesHold(
  node: SchemaNode,
  trial: Trial,
  path: Path = [],
  isInput: boolean = false,
): boolean {
  const part = partAt(trial.output, path);
  if (isSame(part, partAt(trial.result, path))) return true;
  const isFinal = trial.final.indexOf(path) !== undefined;
  // The steps up to its transform have checked such a part's input when it was first written.
  const isUnchanged = isFinal || trial.wasRead(path);
  if (isUnchanged && isInput) return true;
  function holds(step: Step, later: readonly Step[]): boolean {
    if (isUnchanged && [step, ...later].some(isTransform)) return true;
    if (isUnchanged && !isFinal && step.type === "rule" && later.some(hasChildren)) return true;
    const isBeforeTransform = isInput || later.some(isTransform);
    // A transform of an unchecked value may hide a whole schema.
    if (step.type === "any") return !later.some(isTransform);
    if (step.type === "opaque") return isFinal ? accepts(step.schema, copyOf(part)) : isUnchanged;
    if (step.type === "children") {
      return childrenOf(part).every(([name]) => {
        const child: SchemaNode = step.child(name);
        const isChildInput =
          isBeforeTransform || nodesAt(later, name).flatMap(stepsOf).some(isTransform);
        return child === undefined || rulesHold(child, trial, [...path, name], isChildInput);
      });
    }
    if (step.type !== "union") return step.accepts(copyOf(part));
    if (isFinal) return step.options.some((option) => rulesHold(option, trial, path));
    const input = partAt(trial.input, path);
    const chosen: SchemaNode = step.options.find((option) => accepts(option, copyOf(input)));
    return chosen !== undefined && rulesHold(chosen, trial, path, isBeforeTransform);
  }
  try {
    const steps = stepsOf(node);
    return steps.every((step, at) => holds(step, steps.slice(at + 1)));
  } catch {
    // A rule may reject a value by throwing.
    return false;
  }
}
