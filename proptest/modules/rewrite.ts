/**
 * Rewrites a module as the body of a function, and keeps each statement on its line. Imported names
 * stay as they are, because `compile.ts` puts them in scope.
 */
import { createRequire } from "node:module";
import type * as Acorn from "acorn";
import type * as Walk from "acorn-walk";

/** The variable through which rewritten code reaches its `ModuleHost`. */
export const HOST = "__rutile";
const DEFAULT = "__rutileDefault";

/** A name that a module takes from another one. Without `imported`, it is the whole namespace. */
export interface Binding {
  readonly name: string;
  readonly specifier: string;
  readonly imported: string | undefined;
}

/** Mutable until the module is rewritten. */
export interface Links {
  /** In the order of evaluation. */
  readonly specifiers: Set<string>;
  readonly imports: Binding[];
  readonly reexports: Binding[];
  /** The specifiers of `export *`. */
  readonly stars: string[];
  /** The local variable of each other export. */
  readonly exports: Map<string, string>;
  hasTopLevelAwait: boolean;
}

interface Edit {
  readonly start: number;
  readonly end: number;
  readonly text: string;
}

// Loaded on first use, so that other simulations do not wait for the parser.
const acorn = (): typeof Acorn => createRequire(import.meta.url)("acorn") as typeof Acorn;
let walker: typeof Walk | undefined;
const walk = (): typeof Walk =>
  (walker ??= createRequire(import.meta.url)("acorn-walk") as typeof Walk);

export function rewriteCommonJs(source: string): string {
  if (!/\bimport\s*\(/.test(source)) return source;
  const edits: Edit[] = [];
  walk().simple(acorn().parse(source, { ecmaVersion: "latest", sourceType: "commonjs" }), {
    ImportExpression: (node) => void edits.push(dynamicImport(node)),
  });
  return edited(source, edits);
}

export function rewriteEsModule(source: string): { readonly body: string; readonly links: Links } {
  const program = acorn().parse(source, { ecmaVersion: "latest", sourceType: "module" });
  const links: Links = {
    specifiers: new Set(),
    imports: [],
    reexports: [],
    stars: [],
    exports: new Map(),
    hasTopLevelAwait: false,
  };
  const edits = program.body.flatMap((node) => rewriteDeclaration(node, source, links));
  return { body: edited(source, [...edits, ...rewriteExpressions(program, links)]), links };
}

function rewriteDeclaration(node: Acorn.AnyNode, source: string, links: Links): Edit[] {
  if (node.type === "ExportDefaultDeclaration") return rewriteDefault(node, source, links);
  if (!("source" in node) || node.type === "ImportExpression") return [];
  const specifier = String(node.source?.value);
  if (node.source) links.specifiers.add(specifier);
  if (node.type === "ImportDeclaration") {
    for (const one of node.specifiers) {
      const named = one.type === "ImportSpecifier" ? nameOf(one.imported) : "default";
      const imported = one.type === "ImportNamespaceSpecifier" ? undefined : named;
      links.imports.push({ name: one.local.name, specifier, imported });
    }
  } else if (node.type === "ExportAllDeclaration") {
    if (!node.exported) links.stars.push(specifier);
    else links.reexports.push({ name: nameOf(node.exported), specifier, imported: undefined });
  } else if (node.declaration) {
    for (const name of declaredBy(node.declaration)) links.exports.set(name, name);
    return [{ start: node.start, end: node.declaration.start, text: ";" }];
  } else {
    for (const { local, exported } of node.specifiers) {
      if (!node.source) links.exports.set(nameOf(exported), nameOf(local));
      else links.reexports.push({ name: nameOf(exported), specifier, imported: nameOf(local) });
    }
  }
  return [{ start: node.start, end: node.end, text: ";" }];
}

function rewriteDefault(
  node: Acorn.ExportDefaultDeclaration,
  source: string,
  links: Links,
): Edit[] {
  const { start, end, declaration } = node;
  const isFunction = declaration.type === "FunctionDeclaration";
  const name =
    isFunction || declaration.type === "ClassDeclaration" ? declaration.id?.name : undefined;
  links.exports.set("default", name ?? DEFAULT);
  const find = (label: string): Acorn.Token => {
    const tokens = acorn().tokenizer(source.slice(start, end), { ecmaVersion: "latest" });
    let token = tokens.getToken();
    while (token.type.label !== label) token = tokens.getToken();
    return token;
  };
  const keywords = { start, end: start + find("default").end, text: ";" };
  if (name !== undefined) return [keywords];
  // A function stays a declaration, so a cyclic import can call it before this module has run.
  if (isFunction) return [keywords, insertion(start + find("(").start, ` ${DEFAULT}`)];
  return [{ ...keywords, text: `;const ${DEFAULT} =` }, insertion(end, ";")];
}

function rewriteExpressions(program: Acorn.Program, links: Links): Edit[] {
  const edits: Edit[] = [];
  const imported = new Set(links.imports.map(({ name }) => name));
  const noteAwait = (ancestors: readonly Acorn.Node[]): void => {
    links.hasTopLevelAwait ||= !ancestors.some(({ type }) => type.includes("Function"));
  };
  // Within `with`, a plain call would get the object of the imports as `this`.
  const unbind = (callee: Acorn.AnyNode, ancestors: readonly Acorn.Node[]): void => {
    if (callee.type !== "Identifier" || !imported.has(callee.name)) return;
    const { start, end, name } = callee;
    // A leading parenthesis would continue a previous line that has no semicolon.
    const isFirst = ancestors.some(
      (one) => one.type === "ExpressionStatement" && one.start === start,
    );
    edits.push({ start, end, text: `${isFirst ? "0," : ""}(0,${name})` });
  };
  walk().ancestor(program, {
    ImportExpression: (node) => void edits.push(dynamicImport(node)),
    MetaProperty({ meta, start, end }) {
      if (meta.name === "import") edits.push({ start, end, text: `${HOST}.meta` });
    },
    CallExpression: (node, _, ancestors) => unbind(node.callee, ancestors),
    TaggedTemplateExpression: (node, _, ancestors) => unbind(node.tag, ancestors),
    AwaitExpression: (_node, _, ancestors) => noteAwait(ancestors),
    ForOfStatement(node, _, ancestors) {
      if (node.await) noteAwait(ancestors);
    },
    VariableDeclaration(node, _, ancestors) {
      if (node.kind === "await using") noteAwait(ancestors);
    },
  });
  return edits;
}

function declaredBy(node: Acorn.AnyNode | null): string[] {
  if (node === null) return [];
  if (node.type === "Identifier") return [node.name];
  if (node.type === "VariableDeclaration") return node.declarations.flatMap(declaredBy);
  if (node.type === "ObjectPattern") return node.properties.flatMap(declaredBy);
  if (node.type === "ArrayPattern") return node.elements.flatMap(declaredBy);
  if (node.type === "Property") return declaredBy(node.value);
  if (node.type === "RestElement") return declaredBy(node.argument);
  if (node.type === "AssignmentPattern") return declaredBy(node.left);
  return "id" in node ? declaredBy(node.id ?? null) : [];
}

const nameOf = (node: Acorn.Identifier | Acorn.Literal): string =>
  node.type === "Identifier" ? node.name : String(node.value);

const insertion = (at: number, text: string): Edit => ({ start: at, end: at, text });
const dynamicImport = ({ start }: Acorn.Node): Edit => insertion(start, `${HOST}.`);

function edited(source: string, edits: readonly Edit[]): string {
  let result = "";
  let position = 0;
  for (const { start, end, text } of edits.toSorted((a, b) => a.start - b.start || a.end - b.end)) {
    const blank = source.slice(start, end).replaceAll(/./g, " ");
    const rest = blank.replace(/^ +/, (spaces) => spaces.slice(text.length));
    result += source.slice(position, start) + text + rest;
    position = end;
  }
  return result + source.slice(position);
}
