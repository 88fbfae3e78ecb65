/** CPU profiles of a process's main thread, and their largest parts. */
import { readFileSync, writeFileSync } from "node:fs";
import type { Profiler, Runtime } from "node:inspector";
import { Session } from "node:inspector/promises";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";

const SAMPLE_US = 250;
const PARTS = 5;
/** The bundler writes this comment before the code of each module. */
const MODULE_COMMENT = /^\/\/ (\S+\.[cm]?[jt]s)$/;

export async function withProfile<T>(file: string, body: () => Promise<T>): Promise<T> {
  const session = new Session();
  session.connect();
  await session.post("Profiler.enable");
  await session.post("Profiler.setSamplingInterval", { interval: SAMPLE_US });
  await session.post("Profiler.start");
  const result = await body();
  writeFileSync(file, JSON.stringify((await session.post("Profiler.stop")).profile));
  session.disconnect();
  return result;
}

/** The folders, libraries and built-in functions with the most samples, and their shares. */
export function largestParts(file: string): string {
  const { nodes } = JSON.parse(readFileSync(file, "utf8")) as Profiler.Profile;
  const samples = new Map<string, number>();
  const bundles = new Map<string, readonly string[]>();
  let total = 0;
  for (const { callFrame, hitCount = 0 } of nodes) {
    const part = partOf(callFrame, bundles);
    samples.set(part, (samples.get(part) ?? 0) + hitCount);
    total += hitCount;
  }
  const largest = [...samples].sort((a, b) => b[1] - a[1]).slice(0, PARTS);
  return largest.map(([part, n]) => `${part} ${((100 * n) / total).toFixed(0)} %`).join(", ");
}

function partOf(
  { url, functionName, lineNumber }: Runtime.CallFrame,
  bundles: Map<string, readonly string[]>,
): string {
  if (!url.startsWith("file:")) return url || functionName || "(built-in)";
  if (!bundles.has(url)) bundles.set(url, modulesByLine(fileURLToPath(url)));
  const module = bundles.get(url)![lineNumber] ?? url;
  const library = /node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(module)?.[1];
  const [top, second, third] = dirname(module.replace(/^.*\/dist\//, "")).split("/");
  return library ?? [top, second, third].filter(Boolean).join("/");
}

function modulesByLine(path: string): string[] {
  let module = path;
  const lines = readFileSync(path, "utf8").split("\n");
  return lines.map((line) => (module = MODULE_COMMENT.exec(line)?.[1] ?? module));
}
