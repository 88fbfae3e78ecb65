/** Imports a user's own JavaScript or TypeScript file into a command. */
import { spawnSync } from "node:child_process";
import { pathToFileURL } from "node:url";
import { providePackage } from "./own-package.ts";

/** Its exports. The message of an error names the line or the remedy, but not the file. */
export async function importUserModule(path: string): Promise<Readonly<Record<string, unknown>>> {
  const url = pathToFileURL(path).href;
  providePackage(url);
  return (await import(url).catch((error: unknown) => {
    throw error instanceof Error ? new Error(describe(error, path, url), { cause: error }) : error;
  })) as Readonly<Record<string, unknown>>;
}

function describe(error: NodeJS.ErrnoException, path: string, url: string): string {
  const { code, message } = error;
  if (message.startsWith("Cannot find package 'rutile'")) {
    return "cannot find the package rutile: install it in the file's project";
  }
  if (message.startsWith("Cannot use import statement outside a module")) {
    return 'Node.js takes it for CommonJS: set "type": "module" in package.json, or end its name with .mjs or .mts';
  }
  // The error of a dynamic import has no position for a syntax error, but `node --check` prints it.
  const line =
    error instanceof SyntaxError
      ? /:(\d+)\n/.exec(
          spawnSync(process.execPath, ["--check", "--", path], { encoding: "utf8" }).stderr,
        )?.[1]
      : error.stack?.split("\n")[1]?.split(`${url}:`)[1]?.split(":")[0];
  const text = line === undefined ? message : `line ${line}: ${message}`;
  const needsCompiler =
    code === "ERR_UNKNOWN_FILE_EXTENSION" ||
    code === "ERR_UNSUPPORTED_TYPESCRIPT_SYNTAX" ||
    (code === "ERR_MODULE_NOT_FOUND" && /\.[cm]?ts$/.test(path) && message.includes("find module"));
  return needsCompiler
    ? `${text}; if the file needs a compiler, install tsx and set NODE_OPTIONS="--import tsx", or give the compiled file`
    : text;
}
