// Replaces two compiled modules by bundles.
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";

const root = new URL("../", import.meta.url);
const bundle = (module, options) =>
  build({
    absWorkingDir: fileURLToPath(root),
    entryPoints: [`${module}.ts`],
    outfile: `dist/${module}.js`,
    bundle: true,
    format: "esm",
    platform: "node",
    target: "es2023",
    sourcemap: true,
    sourcesContent: false,
    logLevel: "warning",
    ...options,
  });

// The nodes of rutile/embedded become one file with all of their modules: Node needs half a second
// to load those one by one. The client library outside it is shared with rutile/client, and
// exchanges only plain data with the nodes.
await bundle("runtime/embedded/nodes", {
  packages: "external",
  inject: ["runtime/embedded/real-timers.ts"],
});

// fdb-tuple is included in the module that uses it. It calls require("assert"), which fails in an
// application's ES module bundle.
const onlyTuples = {
  name: "only-fdb-tuple",
  setup(plugin) {
    plugin.onResolve({ filter: /^\..*\.ts$/ }, ({ path, kind }) =>
      kind === "entry-point" ? undefined : { path: path.replace(/ts$/, "js"), external: true },
    );
    plugin.onResolve({ filter: /^assert$/ }, ({ path }) => ({ path, namespace: "inline" }));
    plugin.onLoad({ filter: /^assert$/, namespace: "inline" }, () => ({
      contents: "module.exports = (holds, message) => { if (!holds) throw new Error(message); };",
    }));
  },
};
const license = readFileSync(new URL("node_modules/fdb-tuple/LICENSE", root), "utf8");
await bundle("runtime/client/typed/tuple", {
  plugins: [onlyTuples],
  footer: { js: `/*! This file includes fdb-tuple.\n\n${license}*/` },
});
