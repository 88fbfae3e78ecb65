/** Matches paths against patterns in which `*` is any one segment. An exact pattern wins. */
import { unescape } from "node:querystring";

export type Router<T> = (
  path: string,
) => { readonly route: T; readonly names: readonly string[] } | undefined;

export function createRouter<T>(routes: ReadonlyMap<string, T>): Router<T> {
  const patterns = [...routes]
    .map(([pattern, route]) => ({ tokens: pattern.split("/"), route }))
    .sort((a, b) => Number(a.tokens.includes("*")) - Number(b.tokens.includes("*")));
  return (path) => {
    const segments = path.split("/");
    const found = patterns.find(
      ({ tokens }) =>
        tokens.length === segments.length &&
        tokens.every((token, i) => token === "*" || token === segments[i]),
    );
    if (found === undefined) return undefined;
    const names = segments.filter((_, i) => found.tokens[i] === "*").map((name) => unescape(name));
    return { route: found.route, names };
  };
}
