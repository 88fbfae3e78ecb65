/** Translates the stack frames of modules from `load()` to the lines of their sources. */
import type { SourceMap } from "node:module";
import { pathToFileURL } from "node:url";

/** By the name of the script. JavaScript keeps its lines, and has no map. */
export const sourceMaps: Map<string, SourceMap> = new Map();

/** The suffix keeps a test runner from applying the source map of its own copy of the file. */
export const scriptNameOf = (file: string): string => `${pathToFileURL(file).href}?loaded`;

const withoutSuffix = (scriptName: string): string => scriptName.replace(/\?loaded$/, "");

export const withSourceLines = (stack: string): string =>
  stack.replaceAll(
    /(file:\/\/\S+\?loaded):(\d+):(\d+)/g,
    (_, name: string, line: string, column: string) => {
      const entry = sourceMaps.get(name)?.findEntry(Number(line) - 1, Number(column) - 1);
      return entry !== undefined && "originalLine" in entry
        ? `${withoutSuffix(name)}:${entry.originalLine + 1}:${entry.originalColumn + 1}`
        : `${withoutSuffix(name)}:${line}:${column}`;
    },
  );

const MAX_CAUSES = 8;

/** Corrects the stack of a thrown value, and those of its causes. */
export function correctStacks(thrown: unknown): void {
  let error = thrown as Partial<Error> | undefined;
  for (let depth = 0; depth < MAX_CAUSES && typeof error?.stack === "string"; depth++) {
    Reflect.set(error, "stack", withSourceLines(error.stack));
    error = error.cause as Partial<Error> | undefined;
  }
}
