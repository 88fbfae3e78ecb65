// Bundles the command line, and the threads and processes that a node starts: Node needs three
// times as long to load their modules one by one. The compiled entries then only import the bundle.
// The simulator stays outside, because its tools name and replace single modules.
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";

const root = fileURLToPath(new URL("../", import.meta.url));
const FOLDER = "runtime/bundle";
/** Sources, and where they are compiled to below dist. */
const ENTRIES = {
  "cli/cli": "runtime/cli",
  "runtime/cli/store-thread": "runtime/cli/store-thread",
  "runtime/cli/supervised-store": "runtime/cli/supervised-store",
  "runtime/jobs/store-worker": "runtime/jobs/store-worker",
};

const keepLocations = {
  name: "keep-locations",
  setup(plugin) {
    plugin.onResolve({ filter: /^\.\.\/simhost\// }, ({ path }) => ({
      path: `../${path}`,
      external: true,
    }));
    // A module finds other files from its own compiled location.
    plugin.onLoad({ filter: /[\\/](runtime|admin)[\\/].*\.ts$/ }, ({ path }) => {
      const compiled = JSON.stringify(`../../${relative(root, path).replace(/ts$/, "js")}`);
      const url = `new URL(${compiled}, import.meta.url).href`;
      const contents = readFileSync(path, "utf8").replaceAll("import.meta.url", url);
      return { contents, loader: "ts" };
    });
  },
};

rmSync(join(root, "dist", FOLDER), { recursive: true, force: true });
await build({
  absWorkingDir: root,
  entryPoints: Object.keys(ENTRIES).map((source) => `${source}.ts`),
  entryNames: "[name]",
  outdir: `dist/${FOLDER}`,
  bundle: true,
  splitting: true,
  packages: "external",
  format: "esm",
  platform: "node",
  target: "es2023",
  plugins: [keepLocations],
  logLevel: "warning",
});
for (const compiled of Object.values(ENTRIES)) {
  const bundled = `./${relative(dirname(compiled), FOLDER)}/${basename(compiled)}.js`;
  const text = `#!/usr/bin/env node\nimport ${JSON.stringify(bundled)};\n`;
  writeFileSync(join(root, "dist", `${compiled}.js`), text);
}
