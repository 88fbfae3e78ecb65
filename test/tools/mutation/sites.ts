/** Finds the guards and their terms that can be removed, samples them, and instruments modules. */
import { createHash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { SourceMap, type SourceMapping, type SourceMapPayload } from "node:module";
import { join } from "node:path";
import { type AnyNode, parse } from "acorn";
import { fullAncestor } from "acorn-walk";
import { transformSync } from "esbuild";
import { PROBES } from "./probes.ts";
import { SIMULATED_FOLDERS } from "../../../cli/sim/coverage/simulated.ts";

export interface Site {
  /** `file:line:column`, in the TypeScript source. */
  readonly place: string;
  /** File, function, condition and term. Edits of other lines do not change it. */
  readonly name: string;
  readonly file: string;
  readonly kind: "guard" | "term";
  /** What the mutant puts in the place of the guard's condition, or of the term. */
  readonly removedAs: boolean;
  /** In the transpiled module: the condition or term, and the `&&` or `||` that holds the term. */
  readonly part: Offsets;
  readonly whole: Offsets;
}

type Offsets = Pick<AnyNode, "start" | "end">;

const EXITS = new Set(["ReturnStatement", "ContinueStatement", "BreakStatement", "ThrowStatement"]);
/** Printers for the debugger and generated codecs. */
const DECIDES_NOTHING = /\/describe\.ts$|^engine\/protocol\/gen\/|\.d\.ts$/;

export const allSites = (root: string, isWanted: (file: string) => boolean): readonly Site[] =>
  SIMULATED_FOLDERS.flatMap((folder) =>
    readdirSync(join(root, folder), { recursive: true, encoding: "utf8" }).map(
      (name) => `${folder}/${name.replaceAll("\\", "/")}`,
    ),
  )
    .filter((file) => file.endsWith(".ts") && !DECIDES_NOTHING.test(file) && isWanted(file))
    .sort()
    .flatMap((file) => sitesOf(file, readFileSync(join(root, file), "utf8")));

export function sitesOf(file: string, source: string): readonly Site[] {
  const { code, map } = transpile(source);
  const positions = new SourceMap(JSON.parse(map) as SourceMapPayload);
  const words = new Set(source.match(/\w+/g));
  // The transpiler numbers a variable if another line declares the same name.
  const textOf = ({ start, end }: Offsets): string =>
    code
      .slice(start, end)
      .replaceAll("void 0", "undefined")
      .replace(/\s+/g, " ")
      .replace(/\b([a-z_]\w*?)\d+\b/gi, (word, stem: string) => (words.has(word) ? word : stem));
  const sites: Site[] = [];
  const counts = new Map<string, number>();
  const program = parse(code, { ecmaVersion: "latest", sourceType: "module", locations: true });
  fullAncestor(program, (node, _, ancestors) => {
    if (node.type !== "IfStatement" || !exits(node.consequent)) return;
    const { test } = node;
    const owner = ancestors
      .flatMap((one) => nameOf(one) ?? [])
      .map(textOf)
      .join(".");
    for (const [part, whole, removedAs] of [[test, test, false] as const, ...termsOf(test)]) {
      const kind = part === test ? "guard" : "term";
      const { line, column } = (kind === "guard" ? node : part).loc!.start;
      const at = positions.findEntry(line - 1, column) as SourceMapping;
      const place = `${file}:${at.originalLine + 1}:${at.originalColumn + 1}`;
      const term = kind === "term" ? `, without ${textOf(part)}` : "";
      const text = `${file} ${owner}: ${textOf(test)}${term}`;
      const nth = (counts.get(text) ?? 0) + 1;
      counts.set(text, nth);
      const name = nth === 1 ? text : `${text} (${nth})`;
      sites.push({ place, name, file, kind, removedAs, part, whole });
    }
  });
  return sites;
}

type Term = readonly [term: AnyNode, chain: AnyNode, removedAs: boolean];

/** Returns the terms of the chains of `&&` and `||` in a condition. */
function termsOf(node: AnyNode): readonly Term[] {
  if (node.type === "UnaryExpression" && node.operator === "!") return termsOf(node.argument);
  if (node.type !== "LogicalExpression" || node.operator === "??") return [];
  const flat = (one: AnyNode): readonly AnyNode[] =>
    one.type === "LogicalExpression" && one.operator === node.operator
      ? [...flat(one.left), ...flat(one.right)]
      : [one];
  return flat(node).flatMap((term) => [[term, node, node.operator === "&&"], ...termsOf(term)]);
}

/** The name of a class, method or function. */
function nameOf(node: AnyNode): AnyNode | undefined {
  if (node.type === "FunctionDeclaration" || node.type === "ClassDeclaration")
    return node.id ?? undefined;
  if (node.type === "VariableDeclarator")
    return node.init?.type.includes("Function") === true ? node.id : undefined;
  return node.type === "MethodDefinition" || node.type === "Property" ? node.key : undefined;
}

/** A uniform sample without replacement. A larger count extends a smaller one. */
export function sampleOf(sites: readonly Site[], seed: string, count: number): readonly Site[] {
  const rankOf = ({ name }: Site): string =>
    createHash("sha256").update(`${seed} ${name}`).digest("hex");
  return sites
    .map((site) => ({ site, rank: rankOf(site) }))
    .sort((a, b) => (a.rank < b.rank ? -1 : 1))
    .slice(0, count)
    .map(({ site }) => site);
}

/** The module with the sites of `sample` passed through `Probes`, by their index in it. */
export function instrument(file: string, source: string, sample: readonly Site[]): string {
  const insertions = sample.flatMap((site, index) => {
    if (site.file !== file) return [];
    const around = ({ start, end }: Offsets, method: string, isOuter: boolean) => {
      // If two probes start together, the longer one is outside. A chain is inside its own guard.
      const width = 3 * (end - start) + (isOuter ? (site.kind === "guard" ? 2 : 0) : 1);
      const text = `${PROBES}.${method}(${index}, ${site.removedAs}, `;
      return [
        { at: start, width, text },
        { at: end, width, text: ")" },
      ];
    };
    return [...around(site.whole, "whole", true), ...around(site.part, "part", false)];
  });
  let { code } = transpile(source);
  for (const { at, text } of insertions.sort((a, b) => b.at - a.at || a.width - b.width)) {
    code = code.slice(0, at) + text + code.slice(at);
  }
  return code.replace(/((?:from|import) "\.[^"]*)\.ts"/g, '$1.js"');
}

const transpile = (source: string): { readonly code: string; readonly map: string } =>
  transformSync(source, {
    loader: "ts",
    target: "node26",
    sourcemap: true,
    tsconfigRaw: { compilerOptions: { verbatimModuleSyntax: true } },
  });

const exits = (node: AnyNode | undefined): boolean =>
  node?.type === "BlockStatement" ? exits(node.body.at(-1)) : EXITS.has(node?.type ?? "");
