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
  // The steps up to its transform have checked a final part's input when it was first written.
  if (isFinal && isInput) return true;
  function holds(step: Step, isBeforeTransform: boolean): boolean {
    if (step.type === "opaque") return isFinal && accepts(step.schema, copyOf(part));
    if (step.type === "children") {
      return childrenOf(part).every(([name]) => {
        const child: SchemaNode = step.child(name);
        return child === undefined || rulesHold(child, trial, [...path, name], isBeforeTransform);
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
    const last = steps.findLastIndex(({ type }) => type === "transform");
    return steps.every((step, at) => (isFinal && at <= last) || holds(step, isInput || at < last));
  } catch {
    // A rule may reject a value by throwing.
    return false;
  }
}
