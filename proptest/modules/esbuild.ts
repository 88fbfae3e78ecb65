/**
 * Runs esbuild, an optional peer dependency. All calls are synchronous, so a run is the same
 * whether or not an earlier one has filled the caches.
 */
import { createRequire } from "node:module";
import type * as Esbuild from "esbuild";

/** Throws if neither Rutile nor the project of `file` can find the package. */
export function esbuildFor(file: string): typeof Esbuild {
  for (const base of [import.meta.url, file]) {
    try {
      return createRequire(base)("esbuild") as typeof Esbuild;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "MODULE_NOT_FOUND") throw error;
    }
  }
  throw new Error(`load() needs esbuild for ${file}; run npm install --save-dev esbuild`);
}

export const BUILD_OPTIONS = { write: false, platform: "node", logLevel: "silent" } as const;

/** The first problem of a failed build. Rethrows any other error. */
export function firstProblem(error: unknown): Esbuild.Message {
  const problem = (error as Partial<Esbuild.BuildFailure>).errors?.[0];
  if (problem === undefined) throw error;
  return problem;
}
