/**
 * Reads a recorded value from which a changed `output` removes fields. The application may have
 * dropped them on purpose, or its input schema may convert them. To tell which, the input schema
 * runs with and without them. A read takes only what it makes of them, and computes no other stored
 * field again. If the runs do not decide, the read keeps the fields.
 */
import type { Notes } from "./envelope.ts";
import {
  childrenOf,
  copyOf,
  differences,
  fieldAt,
  isSame,
  type Path,
  PathSet,
  pathText,
} from "./fields.ts";
import type { RecordedRead } from "./recorded-output.ts";
import { revalidate, withFinal } from "./revalidation.ts";
import { passes, resultOf, type StandardSchema, validated } from "./schema.ts";

export interface Reader {
  readonly schema: StandardSchema;
  readonly output: StandardSchema;
  /** An application's codec gets the result, and may convert it further. */
  readonly isWrapped: boolean;
}

interface Conversion {
  /** The result of the input schema. */
  readonly converted: unknown;
  /** Its fields that it has made of the removed ones. */
  readonly made: readonly Path[];
  /** False if the content of a removed field may be wanted, and is not known to be in `made`. */
  readonly isDecided: boolean;
}

/** Returns undefined if `output` has removed nothing. */
export function readRemovedFields(
  { schema, output, isWrapped }: Reader,
  notes: Notes,
  read: RecordedRead,
): { readonly value: unknown; readonly warning?: string } | undefined {
  const { stored } = read;
  const removed = read.changed.filter((path) => !has(read.output, path));
  if (removed.length === 0) return undefined;
  const { converted, made, isDecided } = convert(schema, notes, stored, removed);
  const merged = withFinal(stored, converted, made);
  const isAccepted = made.length === 0 || passes(output, merged);
  const value =
    made.length > 0 && isAccepted
      ? withFinal(validated(output, merged), stored, notes.output?.kept ?? [])
      : read.output;
  const isPassedOn = isWrapped && removed.some((path) => has(converted, path));
  if (isDecided && isAccepted && !isPassedOn) return { value };
  return { value: withFinal(value, stored, removed), warning: undecidedWarning(removed[0]!) };
}

function convert(
  schema: StandardSchema,
  notes: Notes,
  stored: unknown,
  removed: readonly Path[],
): Conversion {
  const { transformed = [], derived = [], times = [] } = notes;
  const final = [...transformed, ...derived, ...times];
  const [isFinal, isRemoved] = [within(final), within(removed)];
  const run = (value: unknown): unknown => {
    const result = revalidate(
      schema,
      value,
      final.filter((path) => has(value, path) || !isRemoved(path)),
    );
    return result.type === "valid" ? result.value : undefined;
  };
  // The defaults that the writer's `output` has added were never part of an input.
  const defaults = (notes.output?.defaults ?? [])
    .map(([path]) => path)
    .filter((path) => !isRemoved(path));
  const input = without(stored, defaults);
  const converted = removed.some((path) => isFinal(path.slice(0, -1))) ? undefined : run(input);
  const isRead = readsAny(schema, input, removed);
  if (converted === undefined) return { converted, made: [], isDecided: !isRead };
  const differsIn = (other: unknown, path: Path): boolean =>
    !isSame(fieldAt(other, path), fieldAt(converted, path));
  const changed = differences(stored, converted).filter(
    (path) => has(converted, path) && !isRemoved(path),
  );
  if (changed.length === 0) return { converted, made: [], isDecided: true };

  // A new field counts, unless the schema ignores or passes on the removed ones and makes it
  // anyway.
  const rest = without(input, removed);
  const isConsumed = isRead && removed.some((path) => !has(converted, path));
  const ofRest = isConsumed ? undefined : run(rest);
  const isRandom = within([...times, ...differences(converted, run(input))]);
  const added = changed.filter(
    (path) =>
      !has(stored, path) && (!has(ofRest, path) || (differsIn(ofRest, path) && !isRandom(path))),
  );
  // A stored field stays if the schema changes it in the same way in a value of the new shape.
  const newShape = withFinal(rest, converted, added);
  const ofNewShape = run(newShape) ?? run(withFinal(newShape, stored, defaults));
  const dependent = changed.filter(
    (path) => has(stored, path) && !isRandom(path) && differsIn(ofNewShape, path),
  );
  const ofOthers = run(
    without(
      input,
      dependent.filter((path) => !isFinal(path)),
    ),
  );
  /** As for a total, the stored field has no effect on the result. */
  const isComputed = (path: Path): boolean => !differsIn(ofOthers, path);
  const made = [...added];
  let isDecided = true;
  for (const path of dependent) {
    // Without a new shape, the removed fields are still inputs, which are no longer stored.
    if (ofNewShape === undefined) isDecided &&= isFinal(path) || isComputed(path);
    else if (!has(input, path)) made.push(path);
    else if (isFinal(path) || isComputed(path)) isDecided = false;
    else made.push(path);
  }
  // The conversion may have transformed a field a second time, or have got a placeholder for it.
  const moved = made.length === 0 ? [] : transformed.filter(isRemoved);
  const results = new Set(made.flatMap((path) => leavesOf(fieldAt(converted, path))));
  isDecided &&= moved
    .flatMap((path) => leavesOf(fieldAt(stored, path)))
    .every((leaf) => results.has(leaf));
  return { converted, made, isDecided };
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

function leavesOf(value: unknown): readonly unknown[] {
  const children = childrenOf(value);
  return children.length === 0 ? [value] : children.flatMap(([, child]) => leavesOf(child));
}

const undecidedWarning = (path: Path): string =>
  `the schema \`output\` would remove the stored field ${pathText(path)}, and it is not clear ` +
  "whether the input schema has converted it. Reads return it as it is stored, but putOutput() " +
  "removes it: convert it in your own code first, if you still need it";
