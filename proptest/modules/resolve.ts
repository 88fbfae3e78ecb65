/**
 * Finds the file of a specifier. Node needs a flag to resolve an import on behalf of another file,
 * so esbuild does that. It also knows TypeScript's extensions and the `paths` of a `tsconfig.json`.
 */
import { realpathSync, statSync } from "node:fs";
import { createRequire, isBuiltin } from "node:module";
import { dirname, extname, isAbsolute, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { isLibrary } from "../callers.ts";
import { inside } from "../context.ts";
import { BUILD_OPTIONS, esbuildFor, firstProblem } from "./esbuild.ts";

export type ImportKind = "import" | "require";

const EXTENSIONS = [".js", ".mjs", ".cjs", ".jsx", ".ts", ".mts", ".cts", ".tsx", ".json", ".node"];

const resolved = new Map<string, { readonly id: string | undefined }>();

/** Returns a real path, `node:NAME`, or the name of one of Rutile's clients. */
export function resolveModule(specifier: string, importer: string, kind: ImportKind): string {
  const id = findModule(specifier, importer, kind);
  if (id !== undefined) return id;
  const remedy = /^[@~#$]/.test(specifier)
    ? "; if it is an alias, add it to the paths of tsconfig.json or the imports of package.json"
    : "";
  const error = new Error(`Cannot find module '${specifier}' from ${importer}${remedy}`);
  const code = kind === "import" ? "ERR_MODULE_NOT_FOUND" : "MODULE_NOT_FOUND";
  throw Object.assign(error, { code });
}

export function findModule(
  specifier: string,
  importer: string,
  kind: ImportKind,
): string | undefined {
  if (isBuiltin(specifier)) return specifier.replace(/^(?:node:)?/, "node:");
  if (specifier === "rutile/client" || specifier === "rutile/embedded") return specifier;
  const path = specifier.startsWith("file:") ? fileURLToPath(specifier) : specifier;
  return resolved.getOrInsertComputed(`${kind}\0${importer}\0${path}`, () => ({
    id: inside.exit(() => findFile(path, importer, kind)),
  })).id;
}

function findFile(specifier: string, importer: string, kind: ImportKind): string | undefined {
  if (kind === "require") {
    try {
      return createRequire(importer).resolve(specifier);
    } catch {
      if (isLibrary(importer) || /\.[cm]?js$/.test(importer)) return undefined;
    }
  } else if (specifier.startsWith(".") || isAbsolute(specifier)) {
    const path = resolve(dirname(importer), specifier);
    if (statSync(path, { throwIfNoEntry: false })?.isFile() === true) return realpathSync(path);
  }
  return findWithEsbuild(specifier, importer, kind);
}

/** Bundles a single import, and treats its target as empty. */
function findWithEsbuild(
  specifier: string,
  importer: string,
  kind: ImportKind,
): string | undefined {
  const folder = realpathSync(dirname(importer));
  const extensions = [...EXTENSIONS, extname(specifier)].filter((one) => /^\.\w+$/.test(one));
  try {
    const { metafile } = esbuildFor(importer).buildSync({
      ...BUILD_OPTIONS,
      stdin: { contents: `${kind}(${JSON.stringify(specifier)})`, resolveDir: folder },
      absWorkingDir: folder,
      bundle: true,
      metafile: true,
      // In packages, esbuild tries no extension unless one of them has the loader `js`.
      loader: { ...Object.fromEntries(extensions.map((one) => [one, "empty"])), ".unused": "js" },
      resolveExtensions: [...EXTENSIONS, ".unused"],
      conditions: ["module-sync"],
    });
    const [found] = metafile.inputs["<stdin>"]!.imports;
    return found === undefined || found.external === true ? undefined : resolve(folder, found.path);
  } catch (error) {
    if (firstProblem(error).text.startsWith("Could not resolve")) return undefined;
    throw error;
  }
}
