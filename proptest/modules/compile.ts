/**
 * Compiles each file once, to a function that makes a new instance of its module. Node never frees
 * a module that it has imported, but the garbage collector frees these instances.
 */
import { existsSync, readFileSync } from "node:fs";
import { SourceMap, type SourceMapPayload } from "node:module";
import { basename, dirname, extname, join } from "node:path";
import { runInThisContext } from "node:vm";
import { isLibrary } from "../callers.ts";
import { inside } from "../context.ts";
import { BUILD_OPTIONS, esbuildFor, firstProblem } from "./esbuild.ts";
import { HOST, type Links, rewriteCommonJs, rewriteEsModule } from "./rewrite.ts";
import { scriptNameOf, sourceMaps } from "../source-lines.ts";
import { decodeText } from "../../runtime/text-file.ts";

/** What replaces the syntax of modules in rewritten code. */
export interface ModuleHost {
  readonly import: (specifier: unknown) => Promise<object>;
  readonly meta?: object;
  readonly export?: (name: string, get: () => unknown) => void;
}

export interface CompiledCommonJs {
  readonly type: "commonjs";
  /** The result takes the five arguments of Node's module wrapper. */
  readonly create: (globals: object, host: ModuleHost) => (...args: unknown[]) => void;
}

export interface CompiledEsModule {
  readonly type: "module";
  readonly links: Links;
  /** False if only its syntax says that it is an ES module, as in TypeScript for CommonJS. */
  readonly isDeclared: boolean;
  /** The generator's first step declares the exports, and its second runs the module. */
  readonly create: (
    globals: object,
    host: ModuleHost,
    imports: object,
  ) => () => Generator | AsyncGenerator;
}

type Compiled = CompiledCommonJs | CompiledEsModule;

const compiled = new Map<string, Compiled>();

export const compile = (file: string): Compiled =>
  compiled.getOrInsertComputed(file, () => inside.exit(() => compileFile(file)));

function compileFile(file: string): Compiled {
  if (!/^(?:\.[cm]?[jt]s|\.[jt]sx|\.json|)$/.test(extname(file)))
    throw new TypeError(`load() cannot run ${file}; pass its exports in the option shared`);
  const text = decodeText(readFileSync(file));
  const isTranspiled = /\.(?:[cm]?ts|[jt]sx)$/.test(file);
  const source = (isTranspiled ? transpile(file, text) : text).replace(/^#!/, "//");
  try {
    return compileSource(file, source);
  } catch (error) {
    throw new SyntaxError(`${file}: ${(error as Error).message}`, { cause: error });
  }
}

function compileSource(file: string, source: string): Compiled {
  if (file.endsWith(".json"))
    return commonJs(file, `module.exports = JSON.parse(${JSON.stringify(source)});`);
  if (/\.c[jt]s$/.test(file)) return commonJs(file, source);
  if (/\.m[jt]s$/.test(file) || hasTypeModule(dirname(file))) return esModule(file, source, true);
  try {
    return commonJs(file, source);
  } catch {
    // Node detects an ES module in the same way.
    return esModule(file, source, false);
  }
}

function commonJs(file: string, source: string): CompiledCommonJs {
  const head = "return function (exports, require, module, __filename, __dirname) {";
  const create = functionOf(file, head, rewriteCommonJs(source)) as CompiledCommonJs["create"];
  return { type: "commonjs", create };
}

function esModule(file: string, source: string, isDeclared: boolean): CompiledEsModule {
  const { body, links } = rewriteEsModule(source);
  const exports = [...links.exports].map(
    ([name, local]) => `${HOST}.export(${JSON.stringify(name)}, () => ${local});`,
  );
  const generator = links.hasTopLevelAwait ? "async function*" : "function*";
  const head = `with (${HOST}Imports) return ${generator} () { "use strict"; ${exports.join("")} yield;`;
  const create = functionOf(file, head, body) as CompiledEsModule["create"];
  return { type: "module", links, isDeclared, create };
}

/** `with` makes variables of an object's properties, so an import follows its export's value. */
function functionOf(file: string, head: string, body: string): unknown {
  const start = `(function (${HOST}Globals, ${HOST}, ${HOST}Imports) { with (${HOST}Globals) ${head}`;
  const filename = isLibrary(file) ? file : scriptNameOf(file);
  if (runInThisContext("globalThis") === globalThis)
    return runInThisContext(`${start}\n${body}\n}})`, { filename, lineOffset: -1 });
  // Jest runs tests in another context, and only that one has the simulated clocks.
  // oxlint-disable-next-line no-eval
  return (0, eval)(`${start}${body}\n}})\n//# sourceURL=${scriptNameOf(file)}`);
}

/** Follows the nearest `tsconfig.json`. */
function transpile(file: string, text: string): string {
  const isCommonJs = file.endsWith(".cts") || /^export *=/m.test(text);
  try {
    const { outputFiles } = esbuildFor(file).buildSync({
      ...BUILD_OPTIONS,
      ...(isCommonJs && { format: "cjs" }),
      entryPoints: [file],
      outfile: `${file}.js`,
      target: `node${process.versions.node}`,
      sourcemap: "external",
      sourcesContent: false,
    });
    const output = (ending: string): string =>
      outputFiles.find(({ path }) => path.endsWith(ending))!.text;
    sourceMaps.set(
      scriptNameOf(file),
      new SourceMap(JSON.parse(output(".map")) as SourceMapPayload),
    );
    return output(".js");
  } catch (error) {
    const problem = firstProblem(error);
    throw new SyntaxError(`${file}:${problem.location?.line ?? 1}: ${problem.text}`, {
      cause: error,
    });
  }
}

function hasTypeModule(folder: string): boolean {
  const manifest = join(folder, "package.json");
  if (existsSync(manifest))
    return (
      (JSON.parse(readFileSync(manifest, "utf8").trim()) as { type?: string }).type === "module"
    );
  return (
    basename(folder) !== "node_modules" &&
    dirname(folder) !== folder &&
    hasTypeModule(dirname(folder))
  );
}
