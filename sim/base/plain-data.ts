/** Tests of values that were read from a file, a URL or another thread. */

export type Check = (value: unknown) => boolean;

export const isRecord = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === "object" && value !== null && !Array.isArray(value);
export const isText: Check = (value) => typeof value === "string";
export const isNumber: Check = (value) => typeof value === "number";
export const isFlag: Check = (value) => typeof value === "boolean";
export const isWhole = (value: unknown): value is number => Number.isSafeInteger(value);
export const isCount: Check = (value) => isWhole(value) && value >= 0;

export function listOf(isOne: Check): Check {
  return (value) => Array.isArray(value) && value.every((one) => isOne(one));
}

export function optional(check: Check): Check {
  return (value) => value === undefined || check(value);
}

/** Other fields are ignored. */
export function having(fields: Readonly<Record<string, Check>>): Check {
  const checks = Object.entries(fields);
  return (value) => isRecord(value) && checks.every(([name, check]) => check(value[name]));
}
