/**
 * Lets a user's file import `rutile` in a project that has not installed it, as with a global
 * command.
 */
import { createRequire, registerHooks, type ResolveHookSync } from "node:module";
import { fileURLToPath } from "node:url";

const OWN_URL = new URL("own-package.js", import.meta.url).href;
const MANIFEST = new URL("../../../package.json", import.meta.url);
const IS_BUNDLED = OWN_URL.endsWith("/bundle/own-package.js");

let isRegistered = false;

/** A project's own installation wins. */
export function providePackage(userUrl: string): void {
  if (isRegistered || hasPackage(userUrl)) return;
  isRegistered = true;
  registerHooks({ resolve });
}

function hasPackage(url: string): boolean {
  try {
    const manifest = createRequire(url).resolve("rutile/package.json");
    // A clone exports its bundle, but its simulator may run the modules. The scenario must too.
    return manifest !== fileURLToPath(MANIFEST) || IS_BUNDLED;
  } catch {
    return false;
  }
}

/** A package can import itself by name, so the specifier is resolved as if this file had it. */
const resolve: ResolveHookSync = (specifier, context, next) => {
  const isOwn = specifier === "rutile" || specifier.startsWith("rutile/");
  // In a clone's `dist`, the package's name means the compiled modules.
  const parentURL = IS_BUNDLED || specifier === "rutile/package.json" ? MANIFEST.href : OWN_URL;
  return next(specifier, isOwn ? { ...context, parentURL } : context);
};
