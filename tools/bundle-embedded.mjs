// Replaces the compiled nodes of rutile/embedded by one file with all of their modules: Node needs
// half a second to load those one by one. The client library outside it is shared with
// rutile/client, and exchanges only plain data with the nodes.
import { fileURLToPath } from "node:url";
import { build } from "esbuild";

await build({
  absWorkingDir: fileURLToPath(new URL("../", import.meta.url)),
  entryPoints: ["runtime/embedded/nodes.ts"],
  outfile: "dist/runtime/embedded/nodes.js",
  bundle: true,
  packages: "external",
  format: "esm",
  platform: "node",
  target: "es2023",
  sourcemap: true,
  sourcesContent: false,
  logLevel: "warning",
});
