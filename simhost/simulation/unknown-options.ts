/** Warns about misspelled options. They are not errors, because released programs may pass them. */
const warned = new Set<string>();

/**
 * A default parameter replaces only `undefined`, and destructuring `null` gives no useful error.
 */
export function refuseNullOptions(caller: string, options: object | null): void {
  if (options === null)
    throw new TypeError(`the options of ${caller} must be an object or undefined, not null`);
}

/** Warns once per process and text: a property test makes the same call hundreds of times. */
export function warnOnce(text: string, code: string): void {
  if (warned.has(text)) return;
  warned.add(text);
  process.emitWarning(text, { code });
}

export function warnUnknownOptions(
  caller: string,
  options: object,
  known: readonly string[],
): void {
  for (const name of Object.keys(options).filter((key) => !known.includes(key))) {
    const text = `${caller} ignores the unknown option ${JSON.stringify(name)}`;
    warnOnce(`${text}; its options are ${known.join(", ")}`, "RUTILE_UNKNOWN_OPTION");
  }
}
