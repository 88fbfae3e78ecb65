/** Checks the numbers in a configuration file against their declared bounds. */
import { declaredValue, type Setting, type SettingTable } from "./setting.ts";

/** Completes the sentence "KEY must be ...". It is empty for a setting without bounds. */
export function boundsText({ kind, bounds }: Setting): string {
  if (bounds === undefined) return "";
  const [least, most] = bounds;
  if (most === undefined) return `at least ${least}`;
  const isPair = kind === "count" && Number(most) === Number(least) + 1;
  return isPair ? `${least} or ${most}` : `from ${least} to ${most}`;
}

/**
 * A message for each group of prefixes, with a line for each key that is out of its bounds. A key
 * belongs to the first prefix that it begins with, and the lines have the order of the prefixes.
 */
export function boundsProblems(
  file: Readonly<Record<string, unknown>>,
  table: SettingTable,
  groups: readonly (readonly string[])[] = [[""]],
): readonly (string | undefined)[] {
  const outside = Object.entries(table).filter(([key, setting]) => isOutside(setting, file[key]));
  const linesOf = (prefix: string): readonly string[] =>
    outside
      .filter(([key]) => groups.flat().find((one) => key.startsWith(one)) === prefix)
      .map(([key, setting]) => `${key} must be ${boundsText(setting)}`);
  return groups.map((prefixes) => allProblems(prefixes.flatMap(linesOf)));
}

/** Keys that have bounds only while their feature is on, so that feature's module checks them. */
export const CHECKED_WHEN_ON: readonly string[] = ["security.permissions.", "security.encryption."];

function isOutside({ kind, bounds }: Setting, value: unknown): boolean {
  if (bounds === undefined || typeof value !== "number") return false;
  const [least, most = Infinity] = bounds;
  return value < Number(declaredValue(kind, least)) || value > Number(declaredValue(kind, most));
}

/** Joins problems into one message, a line each; undefined if there is none. */
export function allProblems(problems: readonly (string | undefined)[]): string | undefined {
  const lines = problems.filter((problem) => problem !== undefined);
  return lines.length === 0 ? undefined : lines.join("\n");
}
