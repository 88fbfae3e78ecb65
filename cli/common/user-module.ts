/** Imports a user's own JavaScript or TypeScript file into a command. */
import { spawnSync } from "node:child_process";
import { readFileSync, realpathSync } from "node:fs";
import { basename, relative } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { providePackage } from "./own-package.ts";

interface Position {
  readonly file: string;
  readonly line: number;
}

const USE_COMPILER = 'install tsx and set NODE_OPTIONS="--import tsx", or give the compiled file';
const TYPESCRIPT = /\.[cm]?tsx?$/;
/** The folder of the compiled package, whose frames are not the user's. */
const OWN_FOLDER = fileURLToPath(new URL("../..", import.meta.url));
/** In the first line of an error's text, or in a frame of its stack. */
const POSITION =
  /^(?: +at (?:async )?(?:.*? \()?)?(file:.+?|\/.+?|[A-Z]:\\.+?):(\d+)(?::\d+\)?)?$/gm;
/** A module that makes each import that Node cannot resolve an empty module. */
const IGNORE_MISSING = `data:text/javascript,import { registerHooks } from "node:module";
  registerHooks({ resolve(name, context, next) {
    try { return next(name, context); } catch { return next("data:text/javascript,", context); }
  } });`;

/**
 * Returns the module's exports. An error's message names the line and the remedy, but not the file.
 */
export async function importUserModule(path: string): Promise<Readonly<Record<string, unknown>>> {
  const url = pathToFileURL(path).href;
  providePackage(url);
  return (await import(url).catch((error: unknown) => {
    throw error instanceof Error ? new Error(describe(error, path, url), { cause: error }) : error;
  })) as Readonly<Record<string, unknown>>;
}

function describe(error: NodeJS.ErrnoException, path: string, url: string): string {
  const { message } = error;
  if (message.startsWith("Cannot find package 'rutile'")) {
    return "cannot find the package rutile: install it in the file's project";
  }
  if (message.startsWith("Cannot use import statement outside a module")) {
    return 'Node.js takes it for CommonJS: set "type": "module" in package.json, or end its name with .mjs or .mts';
  }
  const thrownAt = positionIn(error.stack ?? "");
  const isOfParser = error instanceof SyntaxError && thrownAt === undefined;
  const position = thrownAt ?? (isOfParser ? syntaxPosition(error, url) : importPosition(error));
  const remedy = remedyFor(error, TYPESCRIPT.test(position?.file ?? path), isOfParser);
  const text = remedy === undefined ? message : `${message}; ${remedy}`;
  if (position === undefined) return text;
  const { file, line } = position;
  return `line ${line}${file === realpathSync(path) ? "" : ` of ${relative(".", file)}`}: ${text}`;
}

function remedyFor(
  { code, message }: NodeJS.ErrnoException,
  isTypeScript: boolean,
  isOfParser: boolean,
): string | undefined {
  if (code === "ERR_UNKNOWN_FILE_EXTENSION" || code === "ERR_UNSUPPORTED_TYPESCRIPT_SYNTAX")
    return `if the file needs a compiler, ${USE_COMPILER}`;
  if (!isTypeScript) return undefined;
  if (/does not provide an export named|^Named export .* not found/.test(message))
    return `if that is a type, write "import type" or "export type", or else ${USE_COMPILER}`;
  if (message.startsWith("Cannot find package"))
    return `install it, or if it is a path alias, ${USE_COMPILER}`;
  if (code === "ERR_MODULE_NOT_FOUND" || code === "ERR_UNSUPPORTED_DIR_IMPORT")
    return `import the file by its whole name, or ${USE_COMPILER}`;
  return isOfParser || code === "ERR_IMPORT_ATTRIBUTE_MISSING"
    ? `if the file needs a compiler, as for decorators, ${USE_COMPILER}`
    : undefined;
}

/** The first position in a file of the user. */
function positionIn(text: string): Position | undefined {
  for (const [, place = "", line] of text.matchAll(POSITION)) {
    const file = place.startsWith("file:") ? fileURLToPath(place) : place;
    if (!file.startsWith(OWN_FOLDER) && !file.includes("node_modules"))
      return { file, line: Number(line) };
  }
  return undefined;
}

/**
 * Node prints the position of V8's syntax error only if nobody catches it. So another process
 * parses the modules again. It runs none of them, because its last import cannot be linked.
 */
function syntaxPosition({ message }: Error, url: string): Position | undefined {
  const script = `import ${JSON.stringify(url)}; import { none } from "node:os";`;
  const options = ["--import", IGNORE_MISSING, "--input-type=module", "--eval", script];
  const { stderr } = spawnSync(process.execPath, options, { encoding: "utf8" });
  return stderr.includes(message) ? positionIn(stderr) : undefined;
}

/** Node names the importer of a missing module, but not the line. */
function importPosition({ message }: Error): Position | undefined {
  const [, name = "", file] = /'(.+)'.* imported from (.+)$/m.exec(message) ?? [];
  if (file === undefined) return undefined;
  const specifier = message.startsWith("Cannot find package")
    ? `${RegExp.escape(name)}(/.*)?`
    : `.*/${RegExp.escape(basename(name))}/?`;
  const pattern = new RegExp(
    `^(?!\\s*(//|\\*|import type ))(.*from|\\s*import)\\s*["']${specifier}["']`,
  );
  const lines = readFileSync(file, "utf8").split("\n");
  const at = lines.findIndex((line) => pattern.test(line));
  return at < 0 ? undefined : { file, line: at + 1 };
}
