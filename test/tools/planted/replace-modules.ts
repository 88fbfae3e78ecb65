import { registerHooks } from "node:module";

/** Later imports of these URLs get the given code instead of the built file. */
export function replaceModules(sources: ReadonlyMap<string, string>): void {
  registerHooks({
    load(url, context, next) {
      const source = sources.get(url);
      return source === undefined
        ? next(url, context)
        : { format: "module", source, shortCircuit: true };
    },
  });
}
