/** Numbers on command lines. */
import { InvalidArgumentError } from "commander";

/** Rejects a flag's value. */
export const refuse = (expected: string): never => {
  throw new InvalidArgumentError(`It must be ${expected}.`);
};

/** A whole number of decimal digits without sign; undefined for any other text. */
export function wholeNumber(text: string): number | undefined {
  if (!/^(0|[1-9][0-9]{0,15})$/.test(text)) return undefined;
  const value = Number(text);
  return Number.isSafeInteger(value) ? value : undefined;
}

/** Reads a whole number from `least` to `most`. */
export const whole =
  (least: number, most: number = Number.MAX_SAFE_INTEGER) =>
  (text: string): number => {
    const value = wholeNumber(text);
    if (value !== undefined && value >= least && value <= most) return value;
    return refuse(`a whole number from ${least} to ${most}`);
  };

/** Reads a time in units of so many seconds. */
export const time =
  (unit: number) =>
  (text: string): number => {
    const isTime = /^\d{1,6}(\.\d{1,6})?$/.test(text) && Number(text) > 0;
    return isTime ? Number(text) * unit : refuse("a number above 0, like 2 or 0.5");
  };
