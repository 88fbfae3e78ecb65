/** Reads JSON with integers that `JSON.parse` would round, as programs in other languages write. */

const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;

/** `replace` gives the JSON text that stands for an integer beyond the safe ones. */
export function parseWithIntegers(text: string, replace: (digits: string) => string): unknown {
  const value: unknown = JSON.parse(text);
  if (!/\d{16}/.test(text)) return value;
  const kept = (token: string): string =>
    /^-?\d+$/.test(token) && !Number.isSafeInteger(Number(token)) ? replace(token) : token;
  return JSON.parse(text.replace(STRING_OR_NUMBER, kept));
}

/**
 * For `valueFromJson`. An integer that a number would not print the same becomes a bigint's tag.
 */
export const parseRecordJson = (text: string): unknown =>
  parseWithIntegers(text, (digits) =>
    String(Number(digits)) === digits ? digits : `{"$bigint":"${digits}"}`,
  );
