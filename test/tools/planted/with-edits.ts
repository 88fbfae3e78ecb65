/**
 * Runs `replay.js` in an engine with other code for some files. It needs no copy of the project,
 * and loads the engine in a third of the time that Node's loader takes. Needs
 * `--experimental-vm-modules`. The first message is a `Load`, and each later one a `Replay`.
 */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { type Module, SourceTextModule, SyntheticModule } from "node:vm";
import type { Replay } from "./replay.ts";
import { type Files, SWITCH } from "./switches.ts";

/** By absolute path. The answer lists the switches that were asked while the modules loaded. */
export type Load = Files;

const [edited] = (await once(process, "message")) as [Load];
const modules = new Map<string, Module | Promise<Module>>();

function projectFile(path: string): Module {
  return new SourceTextModule(edited.get(path) ?? readFileSync(path, "utf8"), {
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

const askedEarly = new Set<string>();
let planted: string | undefined;
Reflect.set(globalThis, SWITCH, (id: string): boolean => {
  if (planted === undefined) askedEarly.add(id);
  return id === planted;
});
process.on("message", ({ id }: Replay) => (planted = id));
process.once("disconnect", () => process.exit());

const entry = projectFile(fileURLToPath(new URL("replay.js", import.meta.url)));
await entry.link((specifier, { identifier }) => {
  const isFile = specifier.startsWith(".");
  const name = isFile ? join(dirname(identifier), specifier) : specifier;
  if (!modules.has(name)) modules.set(name, isFile ? projectFile(name) : library(name));
  return modules.get(name)!;
});
await entry.evaluate();
process.send?.(askedEarly);
