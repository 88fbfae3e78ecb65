/**
 * Lets a user's file import `rutile` in a project that has not installed it, as with a global
 * command. This file is also the module of the resolve hook.
 */
import * as loader from "node:module";
import { fileURLToPath } from "node:url";

const HOOK = new URL("own-package.js", import.meta.url).href;
const MANIFEST = new URL("../../../package.json", import.meta.url);
const IS_BUNDLED = HOOK.endsWith("/bundle/own-package.js");

let isRegistered = false;

/** A project's own installation wins. Node.js has no hooks before 20.6. */
export function providePackage(userUrl: string): void {
  if (isRegistered || hasPackage(userUrl)) return;
  isRegistered = true;
  const hooks = loader as {
    readonly registerHooks?: (hooks: { readonly resolve: typeof resolve }) => unknown;
    readonly register?: (url: string) => void;
  };
  if (hooks.registerHooks === undefined) hooks.register?.(HOOK);
  else hooks.registerHooks({ resolve });
}

function hasPackage(url: string): boolean {
  try {
    const manifest = loader.createRequire(url).resolve("rutile/package.json");
    // A clone exports its bundle, but its simulator may run the modules. The scenario must too.
    return manifest !== fileURLToPath(MANIFEST) || IS_BUNDLED;
  } catch {
    return false;
  }
}

/** A package can import itself by name, so the specifier is resolved as if this file had it. */
export function resolve<T>(
  specifier: string,
  context: object,
  next: (specifier: string, context: object) => T,
): T {
  const isOwn = specifier === "rutile" || specifier.startsWith("rutile/");
  // In a clone's `dist`, the package's name means the compiled modules.
  const parentURL = IS_BUNDLED || specifier === "rutile/package.json" ? MANIFEST.href : HOOK;
  return next(specifier, isOwn ? { ...context, parentURL } : context);
}
