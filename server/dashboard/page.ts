/** The dashboard as one HTML document. Its policy allows only its own script, style and API. */
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import type { Page } from "../../runtime/http/server.ts";

const bundle = (name: string): string =>
  readFileSync(new URL(`../../web/${name}`, import.meta.url), "utf8");

const hashOf = (text: string): string =>
  `'sha256-${createHash("sha256").update(text).digest("base64")}'`;

export function dashboardPage(): Page {
  const [script, style] = [bundle("dashboard.js"), bundle("dashboard.css")];
  const policy = [
    "default-src 'none'",
    `script-src ${hashOf(script)}`,
    `style-src ${hashOf(style)}`,
    "connect-src 'self'",
    "img-src data:",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    "require-trusted-types-for 'script'",
  ];
  return {
    status: 200,
    type: "text/html; charset=utf-8",
    headers: { "content-security-policy": policy.join("; ") },
    body: `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Rutile</title>
<link rel="icon" href="data:,">
<style>${style}</style>
<body>
<noscript>The dashboard needs JavaScript. Without it, run <code>rutile ctl health</code>.</noscript>
<script>${script}</script>
</body>
</html>
`,
  };
}
