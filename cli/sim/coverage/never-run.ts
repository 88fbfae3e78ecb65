/** `sim --never-run FILE`: runs a batch and lists what it never reached. */
import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { type Batch, type Host, runBatch } from "../../../sim/frontends/commands.ts";
import { formatNumber, formatTable } from "../../../sim/frontends/batch/table.ts";
import { LIMITS } from "../watchdog.ts";
import { startWorkers } from "../workers.ts";
import { changesSince } from "./changed-lines.ts";
import type { PlaceKind } from "./finders.ts";
import { listBundledPlaces, listPlaces, type Place, type RanBlock } from "./places.ts";
import { SIMULATED_FOLDERS } from "./simulated.ts";
import { missedWindows } from "../../../sim/checkers/search/window-coverage.ts";

const SECTIONS = [
  ["rule", "rules whose precondition never held"],
  ["error", "error branches never run"],
  ["limit", "limits that never bound"],
] as const;

const pathOf = (relative: string): string => fileURLToPath(new URL(relative, import.meta.url));

const placesIn = (
  folder: string,
  kinds: readonly PlaceKind[],
  ran: readonly RanBlock[],
): readonly Place[] =>
  (existsSync(pathOf("never-run.js"))
    ? listPlaces(pathOf(`../../../${folder}`), pathOf(`../../../../${folder}`), kinds, ran)
    : listBundledPlaces(pathOf("../../../bundle"), folder, kinds, ran)
  ).map((place) => ({ ...place, file: `${folder}/${place.file}` }));

/**
 * Prints the totals and writes them, with the list, to `path`. With `since`, only places that have
 * changed since that commit count. Returns the exit status.
 */
export async function runWithCoverage(
  batch: Batch,
  path: string,
  since: string | undefined,
  host: Host,
): Promise<number> {
  const changes = since === undefined ? undefined : changesSince(pathOf("../../../.."), since);
  if (changes?.ok === false) {
    host.writeError(`sim: ${changes.problem}\n`);
    return 2;
  }
  const write = (text: string): boolean => {
    const problem = host.writeFile(path, text);
    if (problem !== undefined) host.writeError(`sim: cannot write ${path}: ${problem}\n`);
    return problem === undefined;
  };
  if (!write("")) return 2;
  const ran: RanBlock[] = [];
  const collect = (blocks: readonly RanBlock[]): void => {
    for (const block of blocks) ran.push(block);
  };
  const measuring: Host = {
    ...host,
    startWorkers: (count) => startWorkers(count, LIMITS, collect),
  };
  return runBatch(batch, measuring, (summaries) => {
    const places = [
      ...SIMULATED_FOLDERS.flatMap((one) => placesIn(one, ["function", "error", "limit"], ran)),
      ...placesIn("sim/checkers", ["rule"], ran),
    ].filter((one) => changes?.hasChanged(one.file, one.line, one.lastLine) ?? true);
    const functions = places.filter(({ kind }) => kind === "function");
    const sections = SECTIONS.map(([kind, title]) => {
      const own = places.filter((one) => one.kind === kind && !one.isGenerated);
      return { head: headText(title, own), list: listText(own) };
    });
    if (since === undefined)
      sections.push(missedWindows(summaries.map(({ windows = {} }) => windows)));
    const scope = since === undefined ? "" : `only code that has changed since ${since}\n`;
    const totals = scope + totalsText(functions);
    host.write(`\n${sections.map(({ head }) => head).join("")}\n${totals}list: ${path}\n`);
    const lists = sections.map(({ head, list }) => `\n${head}${list}`);
    return write(`${totals}\n${listText(functions)}${lists.join("")}`);
  });
}

function headText(title: string, places: readonly Place[]): string {
  const unknown = places.filter(({ ran }) => ran === undefined).length;
  const rest =
    unknown === 0 ? "" : `; ${unknown} more have no branch of their own, and are not measured`;
  return `${title}: ${formatNumber(neverRun(places).length)} of ${formatNumber(places.length - unknown)}${rest}\n`;
}

export function totalsText(functions: readonly Place[]): string {
  const rows = [...new Set(functions.map(folderOf))].map((folder) => {
    const own = functions.filter((one) => folderOf(one) === folder);
    return [folder, own.length, neverRun(own).length, percent(own).padStart(7)];
  });
  const share = (some: readonly Place[]): string =>
    `${formatNumber(neverRun(some).length)} of ${formatNumber(some.length)} (${percent(some)})`;
  const written = functions.filter(({ isGenerated }) => !isGenerated);
  return (
    formatTable(["folder", "functions", "never run", "  share"], rows) +
    `engine functions never run: ${share(functions)}; without generated code: ${share(written)}\n`
  );
}

const listText = (places: readonly Place[]): string =>
  neverRun(places)
    .map((place) => `${place.file}:${place.line} ${place.name}\n`)
    .join("");

const folderOf = ({ file, isGenerated }: Place): string =>
  `${file.replace(/^engine\//, "").split("/")[0]}${isGenerated ? " (generated)" : ""}`;

const neverRun = (places: readonly Place[]): readonly Place[] =>
  places.filter(({ ran }) => ran === false);

const percent = (functions: readonly Place[]): string =>
  `${((100 * neverRun(functions).length) / Math.max(1, functions.length)).toFixed(1)} %`;
