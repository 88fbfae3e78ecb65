/**
 * The one rule for a path argument that was probably meant as a URL or an address. Such a string is
 * a valid relative path, and programs may use it as one, so it only gets a warning.
 */

/** With at least two letters, unlike a drive on Windows. */
const SCHEME = /^(?:file:|[a-z][a-z\d+.-]+:(?=[/\\]|\.\.?[/\\]|:memory:))/i;
/** A time such as `2027-01-03T11:42` ends with fewer digits than a port. */
const ADDRESSES = /^(?:(?:[\w.-]*|\[[\da-f:.]+\]):(?:\d{3,5}|80)(?:, ?|\/?$))+$/i;

/** `name` says which argument it is. A URL is not quoted, because it may hold credentials. */
export function pathWarning(name: string, path: unknown): string | undefined {
  if (typeof path !== "string") return undefined;
  const scheme = SCHEME.exec(path)?.[0];
  if (scheme === undefined && !ADDRESSES.test(path)) return undefined;
  const likeness = scheme === undefined ? `the address ${path}` : `a URL (${scheme})`;
  return `${name} looks like ${likeness}, but is taken as a path below the working directory. If that is intended, begin it with "./"`;
}
