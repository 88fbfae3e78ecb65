// Bundles the pages of web: the compiled scripts and the style of each into one text that the
// page can hold inline.
import { fileURLToPath } from "node:url";
import { writeChanged } from "../write-changed.mjs";

const root = fileURLToPath(new URL("../../", import.meta.url));
let esbuild;
try {
  esbuild = await import("esbuild");
} catch {
  console.error("scripts/web/bundle.mjs: esbuild is not installed; run npm ci");
  process.exit(1);
}
const PAGES = [
  ["dist/web/picture/page.js", "picture.js"],
  ["dist/web/report/page.js", "report.js"],
  ["dist/web/live/page.js", "live.js"],
  ["dist/web/live/worker.js", "live-worker.js"],
  ["dist/web/dashboard/page.js", "dashboard.js"],
  ["web/dashboard/style.css", "dashboard.css"],
  ["web/picture/style.css", "picture.css"],
  ["web/report/style.css", "report.css"],
  ["web/live/style.css", "live.css"],
];
for (const [entry, out] of PAGES) {
  const { outputFiles } = await esbuild.build({
    entryPoints: [root + entry],
    outfile: `${root}dist/web/${out}`,
    bundle: true,
    minify: true,
    format: "iife",
    target: "es2022",
    platform: "browser",
    legalComments: "inline",
    logLevel: "warning",
    write: false,
  });
  for (const { path, contents } of outputFiles) writeChanged(path, contents);
}
