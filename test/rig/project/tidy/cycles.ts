import { posix } from "node:path";
import { importOf, type SourceFile } from "./rules.ts";

type Graph = ReadonlyMap<string, Iterable<string>>;

const VALUE_IMPORT = /^(?:import|export) (?!type )(?:[\w\s{},*]* from )?"(\.[^"]*)";/gm;

/** Import cycles among `files`, at least one if there is any. Imports of types count too. */
export const importCycles = (files: readonly SourceFile[]): readonly string[] =>
  cyclesOf(
    new Map(
      files.map((file) => [file.path, file.lines.flatMap((line) => importOf(file, line) ?? [])]),
    ),
  );

/** Cycles among the files and folders that share a folder. Imports of types do not count. */
export function folderCycles(files: readonly SourceFile[]): readonly string[] {
  const graph = new Map<string, Set<string>>();
  for (const { path, lines } of files) {
    for (const [, specifier] of lines.join("\n").matchAll(VALUE_IMPORT)) {
      const [from, to] = [path.split("/"), posix.join(posix.dirname(path), specifier!).split("/")];
      const depth = from.findIndex((name, i) => name !== to[i]) + 1;
      const importer = from.slice(0, depth).join("/");
      graph.set(
        importer,
        (graph.get(importer) ?? new Set<string>()).add(to.slice(0, depth).join("/")),
      );
    }
  }
  return cyclesOf(graph);
}

function cyclesOf(graph: Graph): readonly string[] {
  const unvisited = new Map(graph);
  const visit = (path: string, stack: readonly string[]): readonly string[] => {
    if (stack.includes(path)) return [[...stack.slice(stack.indexOf(path)), path].join(" > ")];
    const targets = [...(unvisited.get(path) ?? [])];
    unvisited.delete(path);
    return targets.flatMap((target) => visit(target, [...stack, path]));
  };
  return [...graph.keys()].flatMap((path) => visit(path, []));
}
