/** `sim --never-run FILE`: runs a batch and lists the engine's functions that it never ran. */
import { fileURLToPath } from "node:url";
import { type Batch, type Host, runBatch } from "../../sim/cli.ts";
import { formatNumber, formatTable } from "../../sim/batch/table.ts";
import { LIMITS } from "../cli/watchdog.ts";
import { startWorkers } from "../cli/workers.ts";
import { listFunctions, type RanFunction, type SourceFunction } from "./functions.ts";

const COMPILED = fileURLToPath(new URL("../../engine", import.meta.url));
const SOURCES = fileURLToPath(new URL("../../../engine", import.meta.url));

/** Prints the totals and writes them, with the list, to `path`. Returns the exit status. */
export async function runWithCoverage(batch: Batch, path: string, host: Host): Promise<number> {
  const write = (text: string): boolean => {
    const problem = host.writeFile(path, text);
    if (problem !== undefined) host.writeError(`sim: cannot write ${path}: ${problem}\n`);
    return problem === undefined;
  };
  if (!write("")) return 2;
  const ran = new Map<string, RanFunction>();
  const collect = (functions: readonly RanFunction[]): void => {
    for (const one of functions) ran.set(`${one.url} ${one.start} ${one.end}`, one);
  };
  const measuring: Host = {
    ...host,
    startWorkers: (count) => startWorkers(count, LIMITS, collect),
  };
  return runBatch(batch, measuring, () => {
    const functions = listFunctions(COMPILED, SOURCES, [...ran.values()]);
    const totals = totalsText(functions);
    host.write(`\n${totals}list: ${path}\n`);
    return write(`${totals}\n${listText(functions)}`);
  });
}

export function totalsText(functions: readonly SourceFunction[]): string {
  const rows = [...new Set(functions.map(folderOf))].map((folder) => {
    const own = functions.filter((one) => folderOf(one) === folder);
    return [folder, own.length, neverRun(own).length, percent(own).padStart(7)];
  });
  const share = (some: readonly SourceFunction[]): string =>
    `${formatNumber(neverRun(some).length)} of ${formatNumber(some.length)} (${percent(some)})`;
  const written = functions.filter(({ isGenerated }) => !isGenerated);
  return (
    formatTable(["folder", "functions", "never run", "  share"], rows) +
    `engine functions never run: ${share(functions)}; without generated code: ${share(written)}\n`
  );
}

const listText = (functions: readonly SourceFunction[]): string =>
  neverRun(functions)
    .map(({ file, line, name }) => `engine/${file}:${line} ${name}\n`)
    .join("");

const folderOf = ({ file, isGenerated }: SourceFunction): string =>
  `${file.split("/")[0]}${isGenerated ? " (generated)" : ""}`;

const neverRun = (functions: readonly SourceFunction[]): readonly SourceFunction[] =>
  functions.filter(({ ran }) => !ran);

const percent = (functions: readonly SourceFunction[]): string =>
  `${((100 * neverRun(functions).length) / functions.length).toFixed(1)} %`;
