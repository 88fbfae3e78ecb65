/**
 * Bounds of the numbers in a configuration file. Beyond them a node would stop, or be unusable.
 */

/** `words` complete the sentence "KEY must be ...". Sizes are bytes, durations milliseconds. */
export type Bound<Key extends string> = readonly [
  key: Key,
  least: number,
  most: number,
  words: string,
];

/** One line for each key that is out of its bounds, if any is. */
export function boundsProblem<Key extends string>(
  file: Readonly<Partial<Record<Key, unknown>>>,
  bounds: readonly Bound<Key>[],
): string | undefined {
  return allProblems(
    bounds.map(([key, least, most, words]) => {
      const value = file[key];
      const isOutside = typeof value === "number" && (value < least || value > most);
      return isOutside ? `${key} must be ${words}` : undefined;
    }),
  );
}

/** Joins problems into one message, a line each; undefined if there is none. */
export function allProblems(problems: readonly (string | undefined)[]): string | undefined {
  const lines = problems.filter((problem) => problem !== undefined);
  return lines.length === 0 ? undefined : lines.join("\n");
}
