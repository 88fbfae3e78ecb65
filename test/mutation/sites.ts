/** Finds the guards and comparisons that can be mutated, samples them, and instruments modules. */
import { createHash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { SourceMap, type SourceMapping, type SourceMapPayload } from "node:module";
import { join } from "node:path";
import { type AnyNode, parse } from "acorn";
import { fullAncestor } from "acorn-walk";
import { transformSync } from "esbuild";

export const AREAS = {
  raft: ["engine/raft"],
  region: ["engine/region"],
  mvcc: ["engine/mvcc"],
  scheduler: [
    "engine/store/scheduler",
    "engine/store/timestamps",
    "engine/store/resolved-ts",
    "engine/store/locks",
    "engine/store/deadlock",
    "engine/concurrency",
  ],
} as const;
export type Area = keyof typeof AREAS;

export interface Site {
  /** `file:line:column:kind`, in the TypeScript source. */
  readonly id: string;
  readonly file: string;
  readonly area: Area;
  /** The mutant's guard is never taken; its comparison gives the opposite result. */
  readonly kind: "guard" | "comparison";
  readonly condition: string;
  /** Identifies the site across edits that move it within its file. */
  readonly fingerprint: string;
  /** Offsets of the condition in the transpiled module. */
  readonly start: number;
  readonly end: number;
}

/** The global function through which instrumented conditions pass. */
export const PROBE = "rutileMutationProbe";

const COMPARISONS = new Set(["<", "<=", ">", ">=", "===", "!=="]);
const EXITS = new Set(["ReturnStatement", "ContinueStatement", "BreakStatement", "ThrowStatement"]);

export const allSites = (root: string): readonly Site[] =>
  (Object.keys(AREAS) as Area[]).flatMap((area) =>
    AREAS[area]
      .flatMap((folder) => sourcesIn(root, folder))
      .flatMap((file) => sitesOf(area, file, readFileSync(join(root, file), "utf8"))),
  );

/** `describe.ts` only formats states for the debugger. */
const sourcesIn = (root: string, folder: string): readonly string[] =>
  readdirSync(join(root, folder), { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".ts") && name !== "describe.ts")
    .map((name) => `${folder}/${name.replaceAll("\\", "/")}`)
    .sort();

export function sitesOf(area: Area, file: string, source: string): readonly Site[] {
  const { code, map } = transpile(source);
  const positions = new SourceMap(JSON.parse(map) as SourceMapPayload);
  const sites: Site[] = [];
  const add = (kind: Site["kind"], { start, end }: AnyNode, { loc }: AnyNode): void => {
    const at = positions.findEntry(loc!.start.line - 1, loc!.start.column) as SourceMapping;
    const id = `${file}:${at.originalLine + 1}:${at.originalColumn + 1}:${kind}`;
    const condition = code.slice(start, end).replaceAll("void 0", "undefined").replace(/\s+/g, " ");
    const nth = sites.filter((site) => site.kind === kind && site.condition === condition).length;
    const fingerprint = `${file} ${kind} ${condition} ${nth}`;
    sites.push({ id, file, area, kind, condition, fingerprint, start, end });
  };
  const program = parse(code, { ecmaVersion: "latest", sourceType: "module", locations: true });
  fullAncestor(program, (node, _, ancestors) => {
    // A flipped assertion fails at once, which says nothing about the simulator.
    if (ancestors.some(isAssertion)) return;
    if (node.type === "IfStatement" && exits(node.consequent)) add("guard", node.test, node);
    if (node.type === "BinaryExpression" && COMPARISONS.has(node.operator)) {
      add("comparison", node, node.right);
    }
  });
  return sites.sort((a, b) => a.start - b.start);
}

/** A uniform sample without replacement. A larger count extends a smaller one. */
export function sampleOf(sites: readonly Site[], seed: string, count: number): readonly Site[] {
  const rankOf = ({ fingerprint }: Site): string =>
    createHash("sha256").update(`${seed} ${fingerprint}`).digest("hex");
  return sites
    .map((site) => ({ site, rank: rankOf(site) }))
    .sort((a, b) => (a.rank < b.rank ? -1 : 1))
    .slice(0, count)
    .map(({ site }) => site);
}

/** The module with each condition `c` of `sample` replaced by `PROBE(index in sample, c)`. */
export function instrument(file: string, source: string, sample: readonly Site[]): string {
  const insertions = sample.flatMap((site, index) => {
    if (site.file !== file) return [];
    // Of two sites that start together, the longer one or else the guard is outside.
    const width = 2 * (site.end - site.start) + (site.kind === "guard" ? 1 : 0);
    return [
      { at: site.start, width, text: `${PROBE}(${index}, ` },
      { at: site.end, width, text: ")" },
    ];
  });
  let { code } = transpile(source);
  for (const { at, text } of insertions.sort((a, b) => b.at - a.at || a.width - b.width)) {
    code = code.slice(0, at) + text + code.slice(at);
  }
  return code.replace(/(from "\.[^"]*)\.ts"/g, '$1.js"');
}

const transpile = (source: string): { readonly code: string; readonly map: string } =>
  transformSync(source, { loader: "ts", target: "es2023", sourcemap: true });

const isAssertion = (node: AnyNode): boolean =>
  node.type === "CallExpression" &&
  node.callee.type === "Identifier" &&
  node.callee.name === "assert";

const exits = (node: AnyNode | undefined): boolean =>
  node?.type === "BlockStatement" ? exits(node.body.at(-1)) : EXITS.has(node?.type ?? "");
