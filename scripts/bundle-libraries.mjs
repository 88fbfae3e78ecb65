// Includes fast-check in the compiled module that names it.
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { writeChanged } from "./write-changed.mjs";

const root = fileURLToPath(new URL("../", import.meta.url));
const licenseOf = (name) =>
  `/*! This file includes ${name}.\n\n${readFileSync(`${root}node_modules/${name}/LICENSE`, "utf8")}*/`;

const onlyLibraries = {
  name: "only-libraries",
  setup(plugin) {
    plugin.onResolve({ filter: /^\..*\.ts$/ }, ({ path, kind }) =>
      kind === "entry-point" ? undefined : { path: path.replace(/ts$/, "js"), external: true },
    );
  },
};

async function include(module, libraries) {
  const { outputFiles } = await build({
    absWorkingDir: root,
    entryPoints: [`${module}.ts`],
    outfile: `dist/${module}.js`,
    banner: { js: libraries.map(licenseOf).join("\n") },
    bundle: true,
    format: "esm",
    target: "node26",
    plugins: [onlyLibraries],
    logLevel: "warning",
    write: false,
  });
  for (const { path, contents } of outputFiles) writeChanged(path, contents);
}

// For users, fast-check is an optional peer dependency of any version.
await include("sim/specification/fast-check", ["fast-check", "pure-rand"]);
