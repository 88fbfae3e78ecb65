/**
 * Lists the functions of a compiled folder and marks those that ran. The files are parsed because
 * V8 reports neither modules that were never loaded nor functions inside one that never ran.
 */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { SourceMap, type SourceMapPayload } from "node:module";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { type AnyNode, parse, type Position } from "acorn";
import { ancestor } from "acorn-walk";

/** A function as V8 reports it, with offsets in the compiled file. */
export interface RanFunction {
  readonly url: string;
  readonly start: number;
  readonly end: number;
}

export interface SourceFunction {
  /** Relative to the folder. The compiled file stands in if it has no source map. */
  readonly file: string;
  readonly line: number;
  /** With the names of the enclosing functions, as `outer > (anonymous)`. */
  readonly name: string;
  readonly isGenerated: boolean;
  readonly ran: boolean;
}

/** All functions under `compiled`, by file and line. An installed package has no `sources`. */
export function listFunctions(
  compiled: string,
  sources: string,
  ran: readonly RanFunction[],
): readonly SourceFunction[] {
  return (
    readdirSync(compiled, { recursive: true, encoding: "utf8" })
      .map((file) => file.replaceAll("\\", "/"))
      .filter((file) => file.endsWith(".js"))
      // The compiler leaves the output of deleted sources.
      .filter((file) => !existsSync(sources) || existsSync(join(sources, sourceName(file))))
      .sort()
      .flatMap((file) => functionsOf(join(compiled, file), file, ran))
  );
}

const sourceName = (file: string): string => file.replace(/\.js$/, ".ts");

function functionsOf(path: string, file: string, ran: readonly RanFunction[]): SourceFunction[] {
  const text = readFileSync(path, "utf8");
  const parsed = parseFunctions(text);
  const { href } = pathToFileURL(path);
  // V8 starts a method at its name, the parser at its parameters. Curried functions share an end.
  const covered = new Set(
    ran
      .filter(({ url }) => url === href)
      .map(({ start, end }) => parsed.find((one) => one.end === end && one.start >= start)),
  );
  const map =
    text.includes("//# sourceMappingURL=") && existsSync(`${path}.map`)
      ? new SourceMap(JSON.parse(readFileSync(`${path}.map`, "utf8")) as SourceMapPayload)
      : undefined;
  return parsed.map((one) => {
    const entry = map?.findEntry(one.at.line - 1, one.at.column);
    const isMapped = entry !== undefined && "originalLine" in entry;
    return {
      file: isMapped ? sourceName(file) : file,
      line: isMapped ? entry.originalLine + 1 : one.at.line,
      name: one.name,
      isGenerated: file.split("/").includes("gen"),
      ran: covered.has(one),
    };
  });
}

interface ParsedFunction {
  readonly start: number;
  readonly end: number;
  readonly at: Position;
  readonly name: string;
}

function parseFunctions(text: string): readonly ParsedFunction[] {
  const found: ParsedFunction[] = [];
  ancestor(parse(text, { ecmaVersion: "latest", sourceType: "module", locations: true }), {
    Function({ start, end, loc }, _state, ancestors) {
      const path = ancestors as readonly AnyNode[];
      const name = path.flatMap((node, i) => nameOf(node, path[i - 1]) ?? []).join(" > ");
      found.push({ start, end, at: loc?.start ?? { line: 1, column: 0 }, name });
    },
  });
  return found.sort((a, b) => a.start - b.start);
}

/** The name of a function or class; undefined for other nodes. */
function nameOf(node: AnyNode, parent: AnyNode | undefined): string | undefined {
  if (!/(Function|Class)(Declaration|Expression)$/.test(node.type)) return undefined;
  const names = [
    "id" in node ? node.id : undefined,
    parent?.type === "VariableDeclarator" ? parent.id : undefined,
    parent !== undefined && "key" in parent ? parent.key : undefined,
  ];
  for (const name of names) {
    if (name?.type === "Identifier" || name?.type === "PrivateIdentifier") return name.name;
    if (name?.type === "Literal") return String(name.value);
  }
  return "(anonymous)";
}
