/** Installs TiKV's Python client, which benchmarks and client tests run. */
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

const exec = promisify(execFile);
const root = fileURLToPath(new URL("../../", import.meta.url));

/** Returns the interpreter that has the client, or why this machine cannot run it. */
export async function installPython(): Promise<string | { readonly missing: string }> {
  const environment = join(root, "dist", "python");
  const python = join(environment, "bin", "python");
  try {
    if (!existsSync(python)) await exec("python3", ["-m", "venv", "--clear", environment]);
  } catch (error) {
    return { missing: `no python3 with venv on this machine (${firstLine(error)})` };
  }
  try {
    const install = ["-m", "pip", "install", "--quiet", "--disable-pip-version-check"];
    await exec(python, [...install, "-r", join(root, "test/clients/python/requirements.txt")]);
  } catch (error) {
    return { missing: `its wheel does not install here (${firstLine(error)})` };
  }
  return python;
}

const firstLine = (error: unknown): string => String(error).split("\n", 1)[0] ?? "";
