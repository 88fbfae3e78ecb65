/**
 * Lists places in a compiled folder and marks those that ran. The files are parsed because V8
 * reports neither modules that were never loaded nor functions inside one that never ran.
 */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { SourceMap, type SourceMapPayload } from "node:module";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { type AnyNode, parse } from "acorn";
import { fullAncestor } from "acorn-walk";
import { FINDERS, isFunction, type Path, type PlaceKind } from "./finders.ts";
import { withSlashes } from "../../../runtime/system.ts";

/** The part `from`..`to` of the function `start`..`end`, as offsets in the compiled file. */
export interface RanBlock {
  readonly url: string;
  readonly start: number;
  readonly end: number;
  readonly from: number;
  readonly to: number;
}

export interface Place {
  readonly kind: PlaceKind;
  /** Relative to the folder. The compiled file stands in if it has no source map. */
  readonly file: string;
  readonly line: number;
  readonly lastLine: number;
  /**
   * A function is named with its enclosing ones, as `outer > (anonymous)`. Any other place is named
   * by its code.
   */
  readonly name: string;
  readonly isGenerated: boolean;
  /** Undefined if block coverage cannot tell. */
  readonly ran: boolean | undefined;
}

const MAX_CODE_LENGTH = 100;

/** The places under `compiled`, by file and line. An image has no `sources`. */
export function listPlaces(
  compiled: string,
  sources: string,
  kinds: readonly PlaceKind[],
  ran: readonly RanBlock[],
): readonly Place[] {
  const byUrl = new Map<string, RanBlock[]>(ran.map(({ url }) => [url, []]));
  for (const block of ran) byUrl.get(block.url)!.push(block);
  return (
    readdirSync(compiled, { recursive: true, encoding: "utf8" })
      .map(withSlashes)
      .map((file) => file.replaceAll("\\", "/"))
      .filter((file) => file.endsWith(".js"))
      // The compiler leaves the output of deleted sources.
      .filter((file) => !existsSync(sources) || existsSync(join(sources, sourceName(file))))
      .sort()
      .flatMap((file) => {
        const path = join(compiled, file);
        return placesOf(path, file, kinds, byUrl.get(pathToFileURL(path).href) ?? []);
      })
  );
}

/** The places of `folder` in the package's bundle, where a comment names each module's source. */
export function listBundledPlaces(
  bundle: string,
  folder: string,
  kinds: readonly PlaceKind[],
  ran: readonly RanBlock[],
): readonly Place[] {
  const places = readdirSync(bundle).flatMap((chunk) => {
    const path = join(bundle, chunk);
    let last = "";
    const sources = readFileSync(path, "utf8")
      .split("\n")
      .map((line) => (last = /^\/\/ (\S+\.ts)$/.exec(line)?.[1] ?? last));
    const isWanted = (source: string): boolean => source.startsWith(`${folder}/`);
    if (!sources.some(isWanted)) return [];
    const { href } = pathToFileURL(path);
    const blocks = ran.filter(({ url }) => url === href);
    return placesOf(path, chunk, kinds, blocks).flatMap((place) => {
      const source = sources[place.line - 1] ?? "";
      const file = `${source.slice(folder.length + 1)} in ${chunk}`;
      return isWanted(source) ? { ...place, file, isGenerated: source.includes("/gen/") } : [];
    });
  });
  return places.sort((a, b) => Number(a.file > b.file) - Number(a.file < b.file));
}

const sourceName = (file: string): string => file.replace(/\.js$/, ".ts");

function placesOf(
  path: string,
  file: string,
  kinds: readonly PlaceKind[],
  ran: readonly RanBlock[],
): Place[] {
  const text = readFileSync(path, "utf8");
  const map =
    text.includes("//# sourceMappingURL=") && existsSync(`${path}.map`)
      ? new SourceMap(JSON.parse(readFileSync(`${path}.map`, "utf8")) as SourceMapPayload)
      : undefined;
  const byEnd = new Map<number, RanBlock[]>(ran.map(({ end }) => [end, []]));
  for (const block of ran) byEnd.get(block.end)!.push(block);
  const found: (readonly [start: number, Place])[] = [];
  const tree = parse(text, { ecmaVersion: "latest", sourceType: "module", locations: true });
  fullAncestor(tree, (node, _state, ancestors) => {
    const nodes = ancestors as Path;
    for (const kind of kinds) {
      const witness = FINDERS[kind](nodes);
      if (witness === undefined || !nodes.some(isFunction)) continue;
      const at = node.loc?.start ?? { line: 1, column: 0 };
      const entry = map?.findEntry(at.line - 1, at.column);
      const isMapped = entry !== undefined && "originalLine" in entry;
      const end = node.loc?.end ?? at;
      const last = map?.findEntry(end.line - 1, end.column);
      const name =
        kind === "function"
          ? nodes.flatMap((one, i) => nameOf(one, nodes[i - 1]) ?? []).join(" > ")
          : text.slice(node.start, node.end).replace(/\s+/g, " ").slice(0, MAX_CODE_LENGTH);
      found.push([
        node.start,
        {
          kind,
          file: isMapped ? sourceName(file) : file,
          line: isMapped ? entry.originalLine + 1 : at.line,
          lastLine: last !== undefined && "originalLine" in last ? last.originalLine + 1 : end.line,
          name,
          isGenerated: file.split("/").includes("gen"),
          ran: witness === "unknown" ? undefined : hasRun(witness, nodes, byEnd),
        },
      ]);
    }
  });
  return found.sort(([a], [b]) => a - b).map(([, place]) => place);
}

/** `witness` lies in the innermost function of `path`. */
function hasRun(witness: AnyNode, path: Path, byEnd: ReadonlyMap<number, RanBlock[]>): boolean {
  const [own, outer] = path.filter(isFunction).reverse() as [AnyNode, AnyNode?];
  // V8 starts a method at its name, the parser at its parameters. Curried functions share an end.
  return (byEnd.get(own.end) ?? []).some(
    ({ start, from, to }) =>
      start <= own.start &&
      start > (outer?.start ?? -1) &&
      from <= witness.start &&
      witness.start < to,
  );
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
