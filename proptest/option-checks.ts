/** Refuses options that a call would ignore. With a misspelled `invariant`, any test would pass. */
import { nearestName } from "../engine/base/spelling.ts";

/**
 * A default parameter replaces only `undefined`, and destructuring `null` gives no useful error.
 */
export function refuseNullOptions(caller: string, options: object | null): void {
  if (options === null)
    throw new TypeError(`the options of ${caller} must be an object or undefined, not null`);
}

export function refuseUnknownOptions(
  caller: string,
  options: object,
  known: readonly string[],
): void {
  const name = Object.keys(options).find((key) => !known.includes(key));
  if (name === undefined) return;
  const meant = nearestName(name, known);
  const remedy = meant === undefined ? `its options are ${known.join(", ")}` : `use ${meant}`;
  throw new TypeError(`${caller} has no option ${JSON.stringify(name)}: ${remedy}`);
}
