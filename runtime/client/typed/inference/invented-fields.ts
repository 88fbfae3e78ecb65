/**
 * If the input schema demands a removed field, no run without it shows which new fields it makes of
 * that field. The others are meant for new inputs, such as the plan of a new user, and a read must
 * not give them to a stored value.
 */
import { pack } from "../built-ins.ts";
import { childrenOf, fieldAt, isSame, type Path, shapeOf } from "../fields.ts";
import type { StandardSchema } from "../schema.ts";
import { withFinal } from "./revalidation.ts";
import { variantsOf } from "./variants.ts";

/** Each costs a validation. With more, the conversion is undecided. */
export const MAX_SHAPES = 8;

interface Runs {
  readonly schema: StandardSchema;
  /** Returns undefined if the schema rejects the value. */
  readonly run: (value: unknown) => unknown;
  readonly input: unknown;
  /** The result for `input`. */
  readonly converted: unknown;
}

/**
 * The `fresh` fields without those that are not known to come from the `removed` ones. `checked` is
 * what `output` alone makes of the stored value.
 */
export function withoutInvented(
  runs: Runs,
  checked: unknown,
  removed: readonly Path[],
  fresh: readonly Path[],
): { readonly made: readonly Path[]; readonly isDecided: boolean } {
  const { run, input, converted } = runs;
  const differsIn = (other: unknown, paths: readonly Path[]): boolean =>
    paths.some((path) => !isSame(fieldAt(other, path), fieldAt(converted, path)));
  let doubtful = byShape(fresh).filter((paths) => differsIn(checked, paths));
  if (doubtful.length === 0) return { made: fresh, isDecided: true };

  // If the schema also accepts the new shape, only what it adds to that shape is in doubt.
  const newShape = withFinal(withFinal(input, undefined, removed), converted, fresh);
  const hasNewShape = run(newShape) !== undefined;
  if (hasNewShape) {
    doubtful = doubtful.filter((paths, i) => {
      if (i >= MAX_SHAPES) return true;
      const result = run(withFinal(newShape, undefined, paths));
      if (fieldAt(result, paths[0]!) === undefined) return false;
      return !differsIn(result, paths) || differsIn(run(input), paths);
    });
    if (doubtful.length === 0) return { made: fresh, isDecided: true };
  }

  const explainsAll = (result: unknown): boolean =>
    doubtful.every((paths) => differsIn(result, paths));
  const sources = byShape(removed).map((paths, i) => ({
    leaves: leavesAt(input, paths),
    results: i < MAX_SHAPES ? resultsOfOtherContent(runs, paths, explainsAll) : [],
  }));
  // This run is the last, so it differs if the clock has advanced during the others.
  const repeated = run(input);
  const isConverted = (paths: readonly Path[]): boolean =>
    sources.some(({ leaves, results }) =>
      results.length === 0
        ? !leaves.every(isBoolean) && contains(leavesAt(converted, paths), leaves)
        : !differsIn(repeated, paths) && results.some((result) => differsIn(result, paths)),
    );
  const invented = new Set(doubtful.filter((paths) => !isConverted(paths)).flat());
  const made = fresh.filter((path) => !invented.has(path));
  if (invented.size === 0 || (hasNewShape && made.length > 0 && doubtful.length < MAX_SHAPES))
    return { made, isDecided: true };
  // Content that was not tried might have an effect. Only a single boolean has no such content.
  const kept = leavesAt(converted, made);
  const lost = sources.filter(({ leaves }) => !contains(kept, leaves));
  return {
    made,
    isDecided: lost.length <= 1 && lost.every(({ leaves }) => leaves.every(isBoolean)),
  };
}

/** The results for other content at `paths`, as far as the schema accepts it. */
function resultsOfOtherContent(
  { schema, run, input }: Runs,
  paths: readonly Path[],
  isEnough: (result: unknown) => boolean,
): readonly unknown[] {
  const results: unknown[] = [];
  for (const other of variantsOf(schema, input, paths)) {
    const result = run(other);
    if (result === undefined) continue;
    results.push(result);
    if (isEnough(result)) break;
  }
  return results;
}

function byShape(paths: readonly Path[]): readonly (readonly Path[])[] {
  const groups = new Map<string, Path[]>();
  for (const path of paths)
    if (groups.get(shapeOf(path))?.push(path) === undefined) groups.set(shapeOf(path), [path]);
  return [...groups.values()];
}

const isBoolean = (value: unknown): boolean => typeof value === "boolean";

function contains(all: readonly unknown[], leaves: readonly unknown[]): boolean {
  const texts = new Set(all.map((leaf) => JSON.stringify(leaf)));
  return leaves.every((leaf) => texts.has(JSON.stringify(leaf)));
}

export const leavesAt = (value: unknown, paths: readonly Path[]): readonly unknown[] =>
  paths.flatMap((path) => leavesOf(pack(fieldAt(value, path)).value));

function leavesOf(value: unknown): readonly unknown[] {
  const children = childrenOf(value);
  return children.length === 0 ? [value] : children.flatMap(([, child]) => leavesOf(child));
}
