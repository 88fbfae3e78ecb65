/**
 * The examples of a page, and a folder in which they run as for a reader. A program is a `ts` or
 * `js` block, in which `// →` marks each line that it prints. A session is a `console` block.
 */
import { spawn } from "node:child_process";
import { mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { afterRun } from "../../harness.ts";
import { ROOT, read } from "./pages.ts";

const COMPILE = ["--ignoreConfig", "--strict", "--skipLibCheck", "--lib", "es2025"];
const TARGET = ["--target", "es2025", "--module", "nodenext", "--types", "node"];

export function blocksOf(page: string, language: string): readonly string[] {
  const fence = new RegExp(`^\`\`\`${language}\\n([^]*?)^\`\`\`$`, "gm");
  return [...read(page).matchAll(fence)].map(([, block]) => block ?? "");
}

/** What the comments of a program say that it prints. */
export function promisedBy(program: string): readonly string[] {
  return [...program.matchAll(/\/\/ → (.*)$/gm)].map(([, line]) => line ?? "");
}

/**
 * It lies inside the package, so that `rutile` resolves, but outside the compiled folders, which
 * other processes list meanwhile. It is removed after the tests.
 */
export function makeFolder(): string {
  const folder = mkdtempSync(join(ROOT, "dist", "example-"));
  for (const name of ["scenarios", "examples"]) symlinkSync(join(ROOT, name), join(folder, name));
  afterRun(() => rmSync(folder, { recursive: true }));
  return folder;
}

export interface Outcome {
  readonly status: number | null;
  /** Standard output and standard error. */
  readonly output: string;
}

export function runNode(
  folder: string,
  args: readonly string[],
  variables: Readonly<Record<string, string>> = {},
): Promise<Outcome> {
  const env = { ...process.env, ...variables };
  const child = spawn(process.execPath, args, { cwd: folder, env, timeout: 600_000 });
  let output = "";
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding("utf8").on("data", (text: string) => void (output += text));
  return new Promise((resolve, reject) => {
    child.on("error", reject);
    child.on("close", (status) => resolve({ status, output: output.trimEnd() }));
  });
}

/** Compiles TypeScript files in strict mode, and writes the JavaScript of each beside it. */
export function compileFiles(
  files: readonly string[],
  options: readonly string[] = [],
): Promise<Outcome> {
  const tsc = join(ROOT, "node_modules/typescript/bin/tsc");
  return runNode(ROOT, [tsc, ...COMPILE, ...TARGET, ...options, ...files]);
}
