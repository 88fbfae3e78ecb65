/**
 * A validation with placeholders says nothing about a rule that has seen one, such as a rule across
 * two fields. This applies those rules again, to the value that would be stored. That is exact
 * only if no later step converts the value. Otherwise it takes an input that gives this value.
 */
import {
  childrenOf,
  copyOf,
  differences,
  isSame,
  fieldAt,
  type Path,
  type PathSet,
} from "../fields.ts";
import { accepts, type Result, resultOf } from "../schema.ts";
import { type SchemaNode, type Step, stepsOf } from "./schema-structure.ts";

export interface Trial {
  /** The value with placeholders, which the schema has accepted. */
  readonly input: unknown;
  /** What the schema has made of `input`. */
  readonly result: unknown;
  /** `result` with the real final fields. */
  readonly output: unknown;
  readonly final: PathSet;
  /** The fields that the schema takes from the clock, which differ from run to run. */
  readonly times: PathSet;
  /** Inputs that may give `output`, or fields of it. */
  readonly possibleInputs: () => readonly unknown[];
  /** Whether a read has returned exactly this field of `output`. Known for `uncheckableAround`. */
  readonly wasRead: (path: Path) => boolean;
}

const isTransform = ({ type }: Step): boolean => type === "transform";
const hasChildren = (step: Step): boolean => step.type === "children" || "options" in step;

/** The schemas that these steps apply to one field or item. */
const nodesAt = (steps: readonly Step[], name: string | number): SchemaNode[] =>
  steps.flatMap((step) => (step.type === "children" ? (step.child(name) ?? []) : []));

/** The fields that enclose `final` ones, and whose rules may be hidden or may need their input. */
export function uncheckableAround(schema: SchemaNode, final: readonly Path[]): readonly Path[] {
  const found = new Map<string, Path>();
  function visit(node: SchemaNode, path: Path, depth: number): void {
    if (depth === path.length) return;
    const steps = stepsOf(node);
    const isHidden = steps.some((step) => step.type === "opaque" || isTransform(step));
    if (isHidden || steps.filter(hasChildren).length > 1)
      found.set(JSON.stringify(path.slice(0, depth)), path.slice(0, depth));
    for (const step of steps)
      if ("options" in step) for (const option of step.options) visit(option, path, depth);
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

/** What the later steps of enclosing schemas do to a field. */
interface Later {
  readonly hasTransform: boolean;
  /** They change it, so its rules were not written for the field that would be stored. */
  readonly converts: () => boolean;
}

const NOTHING_LATER: Later = { hasTransform: false, converts: () => false };

/** False if a rule fails, and also if it cannot be checked. */
export function rulesHold(
  node: SchemaNode,
  trial: Trial,
  path: Path = [],
  outer: Later = NOTHING_LATER,
): boolean {
  if (isSame(fieldAt(trial.output, path), fieldAt(trial.result, path))) return true;
  if (passes(() => stepsHold(node, trial, path, outer))) return true;
  // Any input that gives this field proves it valid.
  return (
    !outer.converts() && trial.possibleInputs().some((input) => gives(node, input, trial, path))
  );
}

function stepsHold(node: SchemaNode, trial: Trial, path: Path, outer: Later): boolean {
  const field = fieldAt(trial.output, path);
  const isFinal = trial.final.indexOf(path) !== undefined;
  // The steps up to its transform have checked such a field's input when it was first written.
  const isUnchanged = isFinal || trial.wasRead(path);
  if (isUnchanged && outer.hasTransform) return true;
  function holds(step: Step, later: readonly Step[]): boolean {
    if (isUnchanged && [step, ...later].some(isTransform)) return true;
    if (isUnchanged && !isFinal && later.some(hasChildren)) return true;
    const hasTransform = outer.hasTransform || later.some(isTransform);
    let isConverted: boolean | undefined;
    const converts = (): boolean =>
      (isConverted ??= outer.converts() || !later.every((one) => leaves(one, trial, path)));
    // A transform of an unchecked value may hide a whole schema.
    if (step.type === "any") return !later.some(isTransform);
    if (step.type === "opaque") return isFinal ? accepts(step.schema, copyOf(field)) : isUnchanged;
    if (step.type === "children") {
      return childrenOf(field).every(([name]) => {
        const child: SchemaNode = step.child(name);
        if (child === undefined) return true;
        return rulesHold(child, trial, [...path, name], {
          hasTransform: hasTransform || nodesAt(later, name).flatMap(stepsOf).some(isTransform),
          converts,
        });
      });
    }
    if ("run" in step) {
      if (!isUnchanged && converts()) return false;
      if (isTransform(step)) return leaves(step, trial, path);
      return step.run(copyOf(field)).issues === undefined;
    }
    const holdsIn = (option: SchemaNode): boolean =>
      rulesHold(option, trial, path, { hasTransform, converts });
    if (step.type === "intersection") return step.options.every(holdsIn);
    if (isFinal) return step.options.some((option) => rulesHold(option, trial, path));
    const input = fieldAt(trial.input, path);
    const chosen: SchemaNode = step.options.find((option) => accepts(option, copyOf(input)));
    return chosen !== undefined && holdsIn(chosen);
  }
  const steps = stepsOf(node);
  return steps.every((step, at) => holds(step, steps.slice(at + 1)));
}

/** Whether a step returns this field of the output unchanged. */
function leaves(step: Step, trial: Trial, path: Path): boolean {
  const field = fieldAt(trial.output, path);
  const keeps = (node: SchemaNode, at: Path): boolean =>
    node === undefined || gives(node, trial.output, trial, at);
  if (step.type === "any" || step.type === "rule") return true;
  if ("run" in step) return passes(() => isOutput(step.run(copyOf(field)), trial, path));
  if (step.type === "opaque") return keeps(step.schema, path);
  if (step.type === "children")
    return childrenOf(field).every(([name]) => keeps(step.child(name), [...path, name]));
  if (step.type === "intersection")
    return step.options.flatMap(stepsOf).every((one) => leaves(one, trial, path));
  const chosen: SchemaNode = step.options.find((option) => accepts(option, copyOf(field)));
  return chosen !== undefined && keeps(chosen, path);
}

/** Whether `node` turns this field of `input` into the same field of the output. */
const gives = (node: SchemaNode, input: unknown, trial: Trial, path: Path): boolean =>
  passes(() => isOutput(resultOf(node, copyOf(fieldAt(input, path))), trial, path));

const isOutput = ({ issues, value }: Result, { output, times }: Trial, path: Path): boolean =>
  issues === undefined &&
  differences(value, fieldAt(output, path), path).every((at) => times.indexOf(at) !== undefined);

function passes(check: () => boolean): boolean {
  try {
    return check();
  } catch {
    // A rule may reject a value by throwing.
    return false;
  }
}
