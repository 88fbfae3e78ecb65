/**
 * A node that forwards a call appends its caller's name to a header, as proxies do with addresses.
 * It does so with permissions off too, or the target would see the rights of a node.
 */
import { escape, unescape } from "node:querystring";

export const CALLERS_HEADER = "rutile-callers";

type Header = string | readonly string[] | undefined;

const NONE: readonly string[] = [];

/** Each name follows a slash, so that an empty one counts. */
export const callersIn = (header: Header): readonly string[] =>
  header === undefined
    ? NONE
    : String(header)
        .split("/")
        .slice(1)
        .map((name) => unescape(name));

/** The headers to send on. `peer` is undefined without TLS. */
export function withCaller(header: Header, peer: string | undefined): Record<string, string> {
  if (peer === undefined) return {};
  const names = [...callersIn(header), peer].map((name) => `/${escape(name)}`);
  return { [CALLERS_HEADER]: names.join("") };
}
