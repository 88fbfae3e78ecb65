/** Builds a self-contained HTML page. Its content security policy forbids network access. */
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

export interface PageContents {
  readonly title: string;
  readonly style: string;
  readonly script: string;
  /** Static HTML. */
  readonly body?: string;
  /** Shown if JavaScript is disabled. */
  readonly hint: string;
  /** Texts that the script finds in elements by their ids. */
  readonly held: readonly { readonly id: string; readonly text: string }[];
  /** Directives beside those that every page has. */
  readonly policy: readonly string[];
  /** Whether the script or its workers run the engine, whose zstd is WebAssembly. */
  readonly runsEngine?: boolean;
}

/** Reads a bundle that `scripts/web` has built. */
export const bundled = (name: string): string =>
  readFileSync(fileURLToPath(new URL(`../../web/${name}`, import.meta.url)), "utf8");

export function pageOf(contents: PageContents): string {
  const { title, style, script, body = "", hint, held, policy } = contents;
  const code = enclosed(script);
  const rules = [
    "default-src 'none'",
    `script-src '${hashOf(code)}'${contents.runsEngine === true ? " 'wasm-unsafe-eval'" : ""}`,
    `style-src '${hashOf(style)}'`,
    "base-uri 'none'",
    "form-action 'none'",
    ...policy,
  ].join("; ");
  const texts = held.map(
    ({ id, text }) =>
      `<script type="application/octet-stream" id="${id}">${enclosed(text)}</script>`,
  );
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="${rules}">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>${escaped(title)}</title>
<style>${style}</style>
</head>
<body>
${hint === "" ? body : `<noscript>${escaped(hint)}</noscript>`}
${texts.join("\n")}
<script>${code}</script>
</body>
</html>
`;
}

/** A closing tag can occur only inside a string, where escaping does not change its meaning. */
const enclosed = (script: string): string =>
  script.replaceAll("</script", "<\\/script").replaceAll("<!--", "<\\!--");

const hashOf = (text: string): string =>
  `sha256-${createHash("sha256").update(text).digest("base64")}`;

const escaped = (text: string): string =>
  text.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll('"', "&quot;");
