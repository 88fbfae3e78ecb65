/**
 * Reads the `.d.ts` files that `tsc` emits. Their layout is regular: a statement begins in the
 * first column, after its doc comment, and a member is indented by four spaces.
 */
import { posix } from "node:path";
import { read } from "./pages.ts";

export interface Declaration {
  readonly name: string;
  readonly file: string;
  /** The doc comment as plain text. */
  readonly comment: string;
  /** The declaration, without `export` and `declare`. */
  readonly code: string;
}

const START = /^(\/\*\*(?:(?!\*\/)[^])*\*\/\n)?(?:import|export|declare|interface|type) /gm;
const DECLARED =
  /^(?:export )?(?:declare )?(?:abstract )?(?:class|interface|type|function|const) (\w+)/;
const LIST = /^(import|export) (?:type )?\{([^}]*)\}(?: from "([^"]+)")?/;

type Statement = readonly [comment: string, code: string];
const parsed = new Map<string, readonly Statement[]>();

function statementsOf(file: string): readonly Statement[] {
  const statements = parsed.get(file) ?? parse(file);
  parsed.set(file, statements);
  return statements;
}

function parse(file: string): readonly Statement[] {
  const text = read(file);
  const starts = [...text.matchAll(START)];
  return starts.map(({ 1: comment = "", index }, nth) => [
    comment.replaceAll(/^\/\*\* ?|\s*\*\/\n$|^ \* ?/gm, "").trim(),
    text.slice(index + comment.length, starts[nth + 1]?.index).trimEnd(),
  ]);
}

/** The entries of `{ a, type b as c }`: the name in this file, and the original one. */
function entriesOf(list: string): readonly (readonly [name: string, original: string])[] {
  return [...list.matchAll(/(?:type )?(\w+)(?: as (\w+))?/g)].map(([, original = "", alias]) => [
    alias ?? original,
    original,
  ]);
}

export function exportedNames(file: string): readonly string[] {
  const names = statementsOf(file).flatMap(([, code]) => {
    if (!code.startsWith("export ")) return [];
    const list = LIST.exec(code)?.[2];
    if (list !== undefined) return entriesOf(list).map(([name]) => name);
    const name = DECLARED.exec(code)?.[1];
    if (name === undefined) throw new Error(`${file}: unknown form of export: ${code}`);
    return [name];
  });
  return [...new Set(names)];
}

/** What `name` means in `file`; `undefined` for a global, or a name of another package. */
export function declarationOf(file: string, name: string): Declaration | undefined {
  const statements = statementsOf(file);
  const own = statements.filter(([, code]) => DECLARED.exec(code)?.[1] === name);
  if (own.length > 0) {
    const code = own.map(([, one]) => one.replace(/^(export )?(declare )?/, "")).join("\n");
    return { name, file, comment: own[0]?.[0] ?? "", code };
  }
  for (const [, code] of statements) {
    const [, , list = "", from = ""] = LIST.exec(code) ?? [];
    const original = entriesOf(list).find(([local]) => local === name)?.[1];
    if (original === undefined || !from.startsWith(".")) continue;
    const target = posix.join(posix.dirname(file), from).replace(/\.ts$/, ".d.ts");
    const found = declarationOf(target, original);
    return found && { ...found, name, code: found.code.replace(original, name) };
  }
  return undefined;
}
