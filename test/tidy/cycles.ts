import { importOf, type SourceFile } from "./rules.ts";

/** Import cycles among `files`, at least one if there is any. Imports of types count too. */
export function importCycles(files: readonly SourceFile[]): readonly string[] {
  const unvisited = new Map(files.map((file) => [file.path, file]));
  const visit = (path: string, stack: readonly string[]): readonly string[] => {
    if (stack.includes(path)) return [[...stack.slice(stack.indexOf(path)), path].join(" > ")];
    const file = unvisited.get(path);
    if (file === undefined) return [];
    unvisited.delete(path);
    return file.lines
      .flatMap((line) => importOf(file, line) ?? [])
      .flatMap((target) => visit(target, [...stack, path]));
  };
  return files.flatMap(({ path }) => visit(path, []));
}
