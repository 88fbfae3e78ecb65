/**
 * `with-edits SCRIPT EDITED`: runs a built script in which the files of EDITED, a JSON object from
 * path to code, are replaced. It needs no copy of the project, and loads the engine in a third of
 * the time that Node's loader takes. Needs `--experimental-vm-modules`.
 */
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { type Module, SourceTextModule, SyntheticModule } from "node:vm";

const [script, editedJson] = process.argv.slice(2) as [string, string];
const edited = JSON.parse(editedJson) as Readonly<Record<string, string>>;
const modules = new Map<string, Module | Promise<Module>>();

function projectFile(path: string): Module {
  return new SourceTextModule(edited[path] ?? readFileSync(path, "utf8"), {
    identifier: path,
    initializeImportMeta: (meta) => void (meta.url = pathToFileURL(path).href),
  });
}

async function library(name: string): Promise<Module> {
  const exported = (await import(name)) as Record<string, unknown>;
  return new SyntheticModule(Object.keys(exported), function () {
    for (const [key, value] of Object.entries(exported)) this.setExport(key, value);
  });
}

const entry = projectFile(script);
await entry.link((specifier, { identifier }) => {
  const isFile = specifier.startsWith(".");
  const name = isFile ? join(dirname(identifier), specifier) : specifier;
  if (!modules.has(name)) modules.set(name, isFile ? projectFile(name) : library(name));
  return modules.get(name)!;
});
await entry.evaluate();
