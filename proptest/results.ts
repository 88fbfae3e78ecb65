/** Recognises what a passed simulation has returned, when a property returns that in turn. */
const results = new WeakSet<object>();

export function asResult<Result extends object>(result: Result): Result {
  results.add(result);
  return result;
}

export const isResult = (value: unknown): boolean => results.has(value as object);
