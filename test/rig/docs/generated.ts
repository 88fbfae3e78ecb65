/**
 * The generated parts of a page. Each begins with the line `<!-- generated: NAME -->` and ends with
 * the line `<!-- end generated -->`, so the other words of the manual can be counted.
 */
import * as assert from "uvu/assert";
import { read, UPDATING, write } from "./pages.ts";

type Parts = Readonly<Record<string, string>>;

const PART = /^(<!-- generated: (.+) -->)$[^]*?^(<!-- end generated -->)$/gm;

/** Replaces the parts of a page, which must mark each of them once and no others. */
export function withParts(page: string, parts: Parts): string {
  const marked = Array.from(page.matchAll(PART), (match) => match[2] ?? "");
  const names = Object.keys(parts).sort().join(", ");
  if (marked.sort().join(", ") !== names)
    throw new Error(`the page marks other parts than ${names}`);
  return page.replaceAll(PART, (_, start: string, name: string, end: string) =>
    [start, parts[name]?.trim(), end].join("\n\n"),
  );
}

/** Fails if the page is stale. Under `npm run docs` it rewrites the page first. */
export function checkParts(path: string, parts: Parts): void {
  const made = withParts(read(path), parts);
  if (UPDATING) write(path, made);
  assert.fixture(read(path), made, `${path} is stale: run npm run docs`);
}

/** A Markdown table, without the columns that are empty in every row. */
export function tableOf(head: readonly string[], rows: readonly (readonly string[])[]): string {
  return [head, head.map(() => "---"), ...rows]
    .map((cells) => cells.filter((_, i) => rows.some((row) => row[i] !== "")))
    .map((cells) => `| ${cells.map((cell) => cell.replaceAll("|", "\\|")).join(" | ")} |`)
    .join("\n");
}

export const code = (text: string): string => `\`${text}\``;
