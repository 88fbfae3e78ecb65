/** Matches paths against patterns in which `*` is any one segment. An exact pattern wins. */
import { unescape } from "node:querystring";

export type Router<T> = (
  path: string,
) => { readonly route: T; readonly names: readonly string[] } | undefined;

export function createRouter<T>(routes: ReadonlyMap<string, T>): Router<T> {
  const patterns = [...routes]
    .map(([pattern, route]) => ({ parts: pattern.split("/"), route }))
    .sort((a, b) => Number(a.parts.includes("*")) - Number(b.parts.includes("*")));
  return (path) => {
    const segments = path.split("/");
    const found = patterns.find(
      ({ parts }) =>
        parts.length === segments.length &&
        parts.every((part, i) => part === "*" || part === segments[i]),
    );
    if (found === undefined) return undefined;
    const names = segments.filter((_, i) => found.parts[i] === "*").map((name) => unescape(name));
    return { route: found.route, names };
  };
}
