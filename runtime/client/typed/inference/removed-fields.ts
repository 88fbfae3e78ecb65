/**
 * Reads a recorded value from which a changed `output` removes fields. The application may have
 * dropped them on purpose, or its input schema may convert them. To tell which, the input schema
 * runs with and without them. A read takes only what it makes of them, and computes no other stored
 * field again. If the runs do not decide, the read keeps the fields.
 */
import { isPackable, pack } from "../built-ins.ts";
import type { Notes } from "../envelope.ts";
import {
  copyOf,
  differences,
  fieldAt,
  isSame,
  type Path,
  PathSet,
  pathText,
  shapeOf,
  tagOf,
} from "../fields.ts";
import { leavesAt, MAX_SHAPES, withoutInvented } from "./invented-fields.ts";
import type { RecordedRead } from "./recorded-output.ts";
import { revalidate, withFinal } from "./revalidation.ts";
import { passes, resultOf, type StandardSchema, validated } from "../schema.ts";

export interface Reader {
  readonly schema: StandardSchema;
  readonly output: StandardSchema;
  /** An application's codec gets the result, and may convert it further. */
  readonly isWrapped: boolean;
}

/** The runs of the input schema for one stored value. */
interface Trials {
  readonly schema: StandardSchema;
  /** Returns undefined if the schema rejects the value. */
  readonly run: (value: unknown) => unknown;
  /** The stored value without the `defaults` that the writer's `output` has added. */
  readonly input: unknown;
  readonly defaults: readonly Path[];
  /** The result for `input`. */
  readonly converted: unknown;
  readonly transformed: readonly Path[];
  readonly isFinal: (path: Path) => boolean;
}

interface Conversion {
  /** The fields that the input schema has made of the removed ones. */
  readonly made: readonly Path[];
  /** False if the content of a removed field may be wanted, and is not known to be in `made`. */
  readonly isDecided: boolean;
}

/** Returns undefined if `output` has removed nothing. */
export function readRemovedFields(
  { schema, output, isWrapped }: Reader,
  notes: Notes,
  read: RecordedRead,
): { readonly value: unknown; readonly undecided: readonly Path[] } | undefined {
  const { stored } = read;
  const removed = read.changed.filter((path) => !has(read.output, path));
  const replaced = read.changed.filter((path) =>
    losesContent(fieldAt(stored, path), fieldAt(read.output, path)),
  );
  if (removed.length + replaced.length === 0) return undefined;
  const trials = trialsOf(schema, notes, read, removed);
  const { converted } = trials;
  const [ofRemoved, ofReplaced] = [
    convertRemoved(trials, read, removed),
    convertReplaced(trials, read, replaced),
  ];
  const made = [...ofRemoved.made, ...ofReplaced.made];
  const merged = withFinal(stored, converted, made);
  const isAccepted = made.length === 0 || passes(output, merged);
  const value =
    made.length > 0 && isAccepted
      ? withFinal(validated(output, merged), stored, notes.output?.kept ?? [])
      : read.output;
  const isPassedOn = isWrapped && removed.some((path) => has(converted, path));
  const undecided = [
    ...(ofRemoved.isDecided && isAccepted && !isPassedOn ? [] : removed),
    ...(ofReplaced.isDecided && isAccepted ? [] : replaced),
  ];
  return { value: withFinal(value, stored, undecided), undecided };
}

function trialsOf(
  schema: StandardSchema,
  notes: Notes,
  read: RecordedRead,
  removed: readonly Path[],
): Trials {
  const { transformed = [], derived = [], times = [] } = notes;
  const noted = [...transformed, ...derived, ...times];
  const [isNoted, isRemoved] = [within(noted), within(removed)];
  // Only the record lists a field that the schema makes again from its stored form, such as a date.
  const final = [...noted, ...read.transformed.filter((path) => !isNoted(path))];
  const isFinal = within(final);
  const run = (value: unknown): unknown => {
    const present = final.filter((path) => has(value, path) || !isRemoved(path));
    const result = revalidate(schema, value, present);
    return result.type === "valid" ? result.value : undefined;
  };
  const defaults = (notes.output?.defaults ?? [])
    .map(([path]) => path)
    .filter((path) => !isRemoved(path));
  const input = without(read.stored, defaults);
  const converted = removed.some((path) => isFinal(path.slice(0, -1))) ? undefined : run(input);
  return { schema, run, input, converted, defaults, transformed, isFinal };
}

function convertRemoved(trials: Trials, read: RecordedRead, removed: readonly Path[]): Conversion {
  const { schema, run, input, converted, defaults, transformed, isFinal } = trials;
  const { stored, times } = read;
  if (removed.length === 0) return { made: [], isDecided: true };
  const [isRemoved, isRead] = [within(removed), readsAny(schema, input, removed)];
  if (converted === undefined) return { made: [], isDecided: !isRead };
  const differsIn = (other: unknown, path: Path): boolean =>
    !isSame(fieldAt(other, path), fieldAt(converted, path));
  const changed = differences(stored, converted).filter(
    (path) => has(converted, path) && !isRemoved(path),
  );
  if (changed.length === 0) return { made: [], isDecided: true };

  // A new field counts, unless the schema makes it also without the removed ones.
  const rest = without(input, removed);
  const ofRest = run(rest);
  const isRandom = within([...times, ...differences(converted, run(input))]);
  const fresh = changed.filter((path) => !has(stored, path));
  const ofFresh =
    ofRest === undefined ? withoutInvented(trials, read.output, removed, fresh) : undefined;
  const made = (ofFresh?.made ?? fresh).filter(
    (path) => !has(ofRest, path) || (differsIn(ofRest, path) && !isRandom(path)),
  );
  // A conversion may happen to give the input schema's default, while `output` has another.
  const isConsumed = isRead && removed.some((path) => !has(converted, path));
  let isDecided =
    !isConsumed || fresh.every((path) => differsIn(ofRest, path) || !differsIn(read.output, path));
  isDecided &&= ofFresh?.isDecided ?? true;

  // A stored field stays if the schema changes it in the same way in a value of the new shape.
  const altered = changed.filter((path) => has(stored, path) && !isRandom(path));
  const runWith = (paths: readonly Path[]): unknown => {
    const newShape = withFinal(rest, converted, [...made, ...paths]);
    return run(newShape) ?? run(withFinal(newShape, stored, defaults));
  };
  let ofNewShape = runWith([]);
  if (ofNewShape === undefined) {
    for (const path of demandedAmong(
      altered.filter((one) => !isFinal(one)),
      runWith,
    ))
      made.push(path);
    ofNewShape = runWith([]);
  }
  const dependent = altered.filter((path) => differsIn(ofNewShape, path));
  const inputs = dependent.filter((path) => !isFinal(path));
  const ofOthers = run(without(input, inputs));
  /** As for a total, the stored field has no effect on the result. */
  const isComputed = (path: Path): boolean => !differsIn(ofOthers, path);
  for (const path of dependent) {
    // Without a new shape, the removed fields are still inputs, which are no longer stored.
    if (ofNewShape === undefined) isDecided &&= isFinal(path) || isComputed(path);
    else if (!has(input, path)) made.push(path);
    else if (isFinal(path) || isComputed(path)) isDecided = false;
    else made.push(path);
  }
  // The conversion may have transformed a field a second time, or have got a placeholder for it.
  const moved = made.length === 0 ? [] : transformed.filter(isRemoved);
  const results = new Set(leavesAt(converted, made));
  isDecided &&= leavesAt(stored, moved).every((leaf) => results.has(leaf));
  return { made, isDecided };
}

/** The changes without which the schema rejects the new shape, such as that of a version number. */
function demandedAmong(
  paths: readonly Path[],
  runWith: (paths: readonly Path[]) => unknown,
): readonly Path[] {
  const shapes = [...new Set(paths.map(shapeOf))];
  if (shapes.length > MAX_SHAPES || runWith(paths) === undefined) return [];
  const demanded = shapes.filter(
    (shape) => runWith(paths.filter((path) => shapeOf(path) !== shape)) === undefined,
  );
  return paths.filter((path) => demanded.includes(shapeOf(path)));
}

/**
 * Whether `output` has put another type in place of a field, or removed one within a map or set.
 */
function losesContent(stored: unknown, read: unknown): boolean {
  if (stored === undefined || read === undefined || !isPackable(read)) return false;
  if (tagOf(stored) !== tagOf(read)) return true;
  const [before, after] = [pack(stored).value, pack(read).value];
  return differences(before, after).some((path) => !has(after, path));
}

/**
 * Such fields are taken from the input schema as a whole, if that computes nothing in them again.
 */
function convertReplaced(
  { run, input, converted, isFinal }: Trials,
  read: RecordedRead,
  replaced: readonly Path[],
): Conversion {
  const made: Path[] = [];
  let isDecided = true;
  if (replaced.length === 0 || converted === undefined) return { made, isDecided };
  const ofOthers = run(without(input, replaced));
  for (const path of replaced) {
    const [old, field, checked] = [read.stored, converted, read.output].map((value) =>
      fieldAt(value, path),
    );
    if (
      tagOf(field) !== tagOf(checked) ||
      isSame(field, checked) ||
      isSame(field, fieldAt(ofOthers, path))
    )
      continue;
    if (tagOf(old) !== tagOf(field)) {
      if (isFinal(path)) isDecided = false;
      else made.push(path);
      continue;
    }
    const [before, after] = [pack(old).value, pack(field).value];
    const changed = differences(before, after).filter((at) => has(after, at));
    if (changed.some((at) => has(before, at))) isDecided = false;
    else if (changed.length > 0) made.push(path);
  }
  return { made, isDecided };
}

/** Whether the schema accesses one of these fields when it validates `value`. */
function readsAny(schema: StandardSchema, value: unknown, paths: readonly Path[]): boolean {
  const copy = copyOf(value);
  let isRead = false;
  try {
    for (const path of paths) {
      const field = fieldAt(copy, path);
      const get = (): unknown => {
        isRead = true;
        return field;
      };
      Object.defineProperty(fieldAt(copy, path.slice(0, -1)), path.at(-1)!, { get });
    }
    resultOf(schema, copy);
    return isRead;
  } catch {
    // A transform has thrown, perhaps before the schema came to the fields.
    return true;
  }
}

const has = (value: unknown, path: Path): boolean => fieldAt(value, path) !== undefined;

const without = (value: unknown, paths: readonly Path[]): unknown =>
  withFinal(value, undefined, paths);

function within(paths: readonly Path[]): (path: Path) => boolean {
  const set = new PathSet(paths);
  return (path) => set.indexOf(path) !== undefined;
}

export const undecidedWarning = (path: Path): string =>
  `the schema \`output\` would remove or replace the stored field ${pathText(path)}, and it is not clear ` +
  "whether the input schema has converted it. Reads and putOutput() keep it: to convert or " +
  "remove it, declare `version` and `migrations` in the subspace";
