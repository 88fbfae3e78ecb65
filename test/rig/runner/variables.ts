/** A test takes its options from variables, because the runner's arguments select files. */
import { wholeNumber } from "../../../cli/common/numbers.ts";

/** The positive whole number in the variable `name`, or `standard` if it is not set. */
export function numberFrom(name: string, standard: number): number {
  const text = process.env[name];
  const value = text === undefined ? standard : wholeNumber(text);
  if (value === undefined || value < 1)
    throw new Error(`${name} must be a whole number above 0, not "${text}"`);
  return value;
}
