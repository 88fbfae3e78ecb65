// Bundles the part of fast-check that the specification uses into the module that names it. For
// users, fast-check is an optional peer dependency of any version.
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";

const root = fileURLToPath(new URL("../", import.meta.url));
const licenses = ["fast-check", "pure-rand"].map(
  (name) => `/*! ${name}\n${readFileSync(`${root}node_modules/${name}/LICENSE`, "utf8")}*/`,
);
await build({
  absWorkingDir: root,
  entryPoints: ["sim/specification/fast-check.ts"],
  outfile: "dist/sim/specification/fast-check.js",
  banner: { js: licenses.join("\n") },
  bundle: true,
  format: "esm",
  target: "es2023",
  logLevel: "warning",
});
