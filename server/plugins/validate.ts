/** Checks what a plugin's module exports, and matches its version against requirements. */
import satisfies from "semver/functions/satisfies.js";
import valid from "semver/functions/valid.js";
import type { CoprocessorPlugin, LoadedPlugin } from "../../client/core/raw/plugin-types.ts";

const MAX_REQUIREMENT_LENGTH = 256;

type Exports = Partial<CoprocessorPlugin> & { readonly default?: Partial<CoprocessorPlugin> };

/** Accepts named exports or a default export. Throws a `TypeError` that begins with `source`. */
export function validatePlugin(source: string, exports: Exports | undefined): LoadedPlugin {
  const plugin = exports?.run === undefined ? exports?.default : exports;
  const { run, version = "0.0.0" } = plugin ?? {};
  if (typeof run !== "function") throw new TypeError(`${source} must export a function named run`);
  if (valid(version) === null) throw new TypeError(`${source}: version must have the form 1.2.3`);
  return { version, run: run.bind(plugin), satisfies: (wanted) => matches(version, wanted) };
}

/** TiKV uses Cargo's syntax: commas separate conditions, and a bare version means `^version`. */
function matches(version: string, requirement: string): boolean {
  if (requirement === "" || requirement === "*") return true;
  if (requirement.length > MAX_REQUIREMENT_LENGTH) return false;
  const conditions = requirement.split(",").map((text) => text.trim());
  return satisfies(version, conditions.map((text) => text.replace(/^[\d.]+$/, "^$&")).join(" "));
}
