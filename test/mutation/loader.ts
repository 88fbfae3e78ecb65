/** Module hooks that replace built modules by their instrumented source, given by URL. */
import type { LoadHook } from "node:module";

let sources: ReadonlyMap<string, string> = new Map();

export function initialize(given: ReadonlyMap<string, string>): void {
  sources = given;
}

export const load: LoadHook = (url, context, nextLoad) => {
  const source = sources.get(url);
  if (source === undefined) return nextLoad(url, context);
  return { format: "module", source, shortCircuit: true };
};
