/**
 * Checks the rules across fields when a plain `put` keeps a field that is already transformed.
 *
 * Take a schema that turns `limit` from euros into cents, and then demands `used <= limit`. A put
 * of `{ limit: 300, used: 400 }` keeps the 300 that was read. The schema has validated it with a
 * placeholder for `limit`, so the rule has compared 400 with a wrong number, such as 30,000. This
 * file walks the steps of the schema, and applies each rule again to the value that will be stored.
 *
 * A rule that comes before a conversion expects the original input, which the put does not have.
 * It holds if some input can be found from which the schema makes exactly the value to store.
 * Checks inside a transform, or inside a schema of an unknown library, are not applied again.
 */
import {
  childrenOf,
  copyOf,
  differences,
  isSame,
  fieldAt,
  type Path,
  type PathSet,
} from "../../fields.ts";
import { accepts, type Result, resultOf } from "../../schema.ts";
import { type SchemaNode, type Step, stepsOf } from "../../schema-structure.ts";

/** A plain `put` that the schema has accepted with placeholders. */
export interface Update {
  /** The caller's value, with a placeholder in each kept field. */
  readonly placeholderInput: unknown;
  /** What the schema has returned for `placeholderInput`. */
  readonly placeholderResult: unknown;
  /** `placeholderResult`, with the caller's values back in the kept fields. */
  readonly toStore: unknown;
  /** The transformed fields that a read has returned, and that the put leaves as they are. */
  readonly kept: PathSet;
  /** The fields that the schema takes from the clock. Comparisons ignore them. */
  readonly times: PathSet;
  /** Returns inputs from which the schema may make `toStore`, or some of its fields. */
  readonly possibleInputs: () => readonly unknown[];
  /** Whether a read has returned exactly this field. It knows only `parentsThatNeedInput`. */
  readonly wasRead: (path: Path) => boolean;
}

/** Describes the steps that come after the current one, including those of enclosing schemas. */
interface LaterSteps {
  readonly includeTransform: boolean;
  /** If they change the value, the current step expects another form than the stored one. */
  readonly changeValue: () => boolean;
}

const NO_LATER_STEPS: LaterSteps = { includeTransform: false, changeValue: () => false };

/**
 * Whether the field at `path` of the value to store passes the rules of its `schema`. Returns false
 * also if a rule needs an input that cannot be found.
 */
export function rulesHold(
  schema: SchemaNode,
  update: Update,
  path: Path = [],
  outer: LaterSteps = NO_LATER_STEPS,
): boolean {
  // If the placeholders have made no difference here, the rules have seen the right value.
  if (isSame(fieldAt(update.toStore, path), fieldAt(update.placeholderResult, path))) return true;
  if (falseIfThrows(() => stepsHold(schema, update, path, outer))) return true;
  if (outer.changeValue()) return false;
  return update.possibleInputs().some((input) => makesStoredField(schema, input, update, path));
}

/**
 * Lists the objects and arrays around the `transformed` fields whose rules may need the original
 * input, because their schema has a transform, a pipe or an unknown structure.
 */
export function parentsThatNeedInput(
  schema: SchemaNode,
  transformed: readonly Path[],
): readonly Path[] {
  const found = new Map<string, Path>();
  function visit(node: SchemaNode, path: Path, depth: number): void {
    if (depth === path.length) return;
    const steps = stepsOf(node);
    const isPipe = steps.filter(hasInnerSchemas).length > 1;
    if (isPipe || steps.some((step) => step.type === "opaque" || isTransform(step)))
      found.set(JSON.stringify(path.slice(0, depth)), path.slice(0, depth));
    for (const step of steps)
      if ("options" in step) for (const option of step.options) visit(option, path, depth);
    for (const child of schemasOfChild(steps, path[depth]!)) visit(child, path, depth + 1);
  }
  try {
    for (const path of transformed) visit(schema, path, 0);
    return [...found.values()];
  } catch {
    // Another version of a library may have another structure, which must not fail a read.
    return [[]];
  }
}

/** Applies each step of `schema` to the field that will be stored, without looking for an input. */
function stepsHold(schema: SchemaNode, update: Update, path: Path, outer: LaterSteps): boolean {
  const field = fieldAt(update.toStore, path);
  const isKept = update.kept.indexOf(path) !== undefined;
  // An unchanged field passed all the steps before its conversion when it was first written.
  const isUnchanged = isKept || update.wasRead(path);
  if (isUnchanged && outer.includeTransform) return true;

  function stepHolds(step: Step, following: readonly Step[]): boolean {
    if (step.type === "any" || isTransform(step)) return true;
    if (isUnchanged && following.some(isTransform)) return true;
    if (isUnchanged && !isKept && following.some(hasInnerSchemas)) return true;
    if (step.type === "opaque") return !isKept || accepts(step.schema, copyOf(field));

    let isChanged: boolean | undefined;
    const later: LaterSteps = {
      includeTransform: outer.includeTransform || following.some(isTransform),
      changeValue: () =>
        (isChanged ??=
          outer.changeValue() || !following.every((one) => leavesUnchanged(one, update, path))),
    };
    if ("run" in step) {
      const needsInput = !isUnchanged && later.changeValue();
      return !needsInput && step.run(copyOf(field)).issues === undefined;
    }
    if (step.type === "children") {
      return childrenOf(field).every(([name]) => {
        const child: SchemaNode = step.child(name);
        if (child === undefined) return true;
        const includeTransform =
          later.includeTransform ||
          schemasOfChild(following, name).flatMap(stepsOf).some(isTransform);
        return rulesHold(child, update, [...path, name], { ...later, includeTransform });
      });
    }
    if (step.type === "intersection")
      return step.options.every((option) => rulesHold(option, update, path, later));
    // A placeholder does not show which option of a union has made a kept field.
    if (isKept) return step.options.some((option) => rulesHold(option, update, path));
    const chosen: SchemaNode = optionFor(step.options, fieldAt(update.placeholderInput, path));
    return chosen !== undefined && rulesHold(chosen, update, path, later);
  }

  const steps = stepsOf(schema);
  return steps.every((step, index) => stepHolds(step, steps.slice(index + 1)));
}

/** Whether `step`, when it is given the field that will be stored, returns the same field. */
function leavesUnchanged(step: Step, update: Update, path: Path): boolean {
  const field = fieldAt(update.toStore, path);
  const reproducesField = (schema: SchemaNode, at: Path): boolean =>
    schema === undefined || makesStoredField(schema, update.toStore, update, at);
  if (step.type === "any" || step.type === "rule") return true;
  if ("run" in step)
    return falseIfThrows(() => isStoredField(step.run(copyOf(field)), update, path));
  if (step.type === "opaque") return reproducesField(step.schema, path);
  if (step.type === "children")
    return childrenOf(field).every(([name]) => reproducesField(step.child(name), [...path, name]));
  if (step.type === "intersection")
    return step.options.flatMap(stepsOf).every((one) => leavesUnchanged(one, update, path));
  const chosen: SchemaNode = optionFor(step.options, field);
  return chosen !== undefined && reproducesField(chosen, path);
}

/** Whether `schema` turns the field at `path` of `input` into the field that will be stored. */
const makesStoredField = (
  schema: SchemaNode,
  input: unknown,
  update: Update,
  path: Path,
): boolean =>
  falseIfThrows(() => isStoredField(resultOf(schema, copyOf(fieldAt(input, path))), update, path));

const isStoredField = (
  { issues, value }: Result,
  { toStore, times }: Update,
  path: Path,
): boolean =>
  issues === undefined &&
  differences(value, fieldAt(toStore, path), path).every((at) => times.indexOf(at) !== undefined);

const isTransform = ({ type }: Step): boolean => type === "transform";

const hasInnerSchemas = (step: Step): boolean => step.type === "children" || "options" in step;

/** The schemas that these steps apply to one field of an object, or to one item of an array. */
const schemasOfChild = (steps: readonly Step[], name: string | number): SchemaNode[] =>
  steps.flatMap((step) => (step.type === "children" ? (step.child(name) ?? []) : []));

/** A union takes the first option that accepts the value. */
const optionFor = (options: readonly SchemaNode[], value: unknown): SchemaNode =>
  options.find((option) => accepts(option, copyOf(value)));

/** A rule may reject a value by throwing. */
function falseIfThrows(check: () => boolean): boolean {
  try {
    return check();
  } catch {
    return false;
  }
}
