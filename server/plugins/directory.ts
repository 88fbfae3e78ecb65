/** Finds the plugins of a store, and checks at its start that they load. */
import { existsSync, readdirSync } from "node:fs";
import { resolve } from "node:path";
import type { PluginSettings } from "../config/plugins.ts";
import type { Logger } from "../../runtime/log.ts";
import type { PluginFiles } from "./messages.ts";
import { PluginWorker } from "./plugin-worker.ts";

export type FoundPlugins =
  | { readonly ok: true; readonly files: PluginFiles }
  | { readonly ok: false; readonly detail: string };

export async function findPlugins(settings: PluginSettings, logger: Logger): Promise<FoundPlugins> {
  const { directory } = settings;
  if (directory === "") return { ok: true, files: new Map() };
  try {
    const files = modulesIn(directory);
    // A configuration file written for TiKV may name a missing directory or native libraries.
    if (files.size === 0) logger.log("warn", "no coprocessor plugins found", { directory });
    else {
      const worker = new PluginWorker(files, settings);
      await worker.ready;
      worker.terminate("the check is complete");
      logger.log("info", "coprocessor plugins loaded", { names: [...files.keys()].join(",") });
    }
    return { ok: true, files };
  } catch (error) {
    return { ok: false, detail: `cannot load coprocessor plugins: ${(error as Error).message}` };
  }
}

function modulesIn(directory: string): PluginFiles {
  const files = new Map<string, string>();
  for (const file of existsSync(directory) ? readdirSync(directory) : []) {
    const name = /^([^.].*)\.[cm]?js$/.exec(file)?.[1];
    if (name === undefined) continue;
    if (files.has(name)) throw new Error(`${directory} has two modules named ${name}`);
    files.set(name, resolve(directory, file));
  }
  return files;
}
