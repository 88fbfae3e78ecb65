/** Installs TiKV's Python client. */
import { execFile } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

const exec = promisify(execFile);
const root = fileURLToPath(new URL("../../../../", import.meta.url));
const project = join(root, "test/rig/tikv-clients", "python");

/** Returns the interpreter that has the client, or why this machine cannot run it. */
export async function installPython(): Promise<string | { readonly missing: string }> {
  // The newest Python for which the client has a wheel. It has no source package.
  const interpreter = `python${readFileSync(join(project, ".python-version"), "utf8").trim()}`;
  const environment = join(root, "dist", interpreter);
  const python = join(environment, "bin", "python");
  try {
    // In that folder pyenv finds the version too.
    if (!existsSync(python))
      await exec(interpreter, ["-m", "venv", "--clear", environment], { cwd: project });
  } catch (error) {
    return { missing: `no ${interpreter} with venv on this machine (${firstLine(error)})` };
  }
  try {
    const install = ["-m", "pip", "install", "--quiet", "--disable-pip-version-check"];
    await exec(python, [...install, "-r", join(project, "requirements.txt")]);
  } catch (error) {
    return { missing: `its wheel does not install here (${firstLine(error)})` };
  }
  return python;
}

const firstLine = (error: unknown): string => String(error).split("\n", 1)[0] ?? "";
