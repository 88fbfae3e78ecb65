/**
 * How benchmarks read what stands behind their flags, besides what `cli/common/numbers.ts` reads.
 */
import { type Command, Option } from "commander";
import { refuse, whole } from "../cli/common/numbers.ts";
import { builtCli, CURRENT_CLI } from "./released.ts";

/** What a file of this folder exports to be a benchmark: adds its command. */
export type Declare = (program: Command) => Command;

/** A store of 256 GB has about this many regions. */
const REGIONS = 1000;

export const regionsOption = (least: number): Option =>
  new Option("--regions <n>", "regions over which the keys are spread evenly")
    .argParser(whole(least))
    .default(REGIONS);

/** A flag for some of `known`, separated by commas. */
export const listOption = (flag: string, known: readonly string[]): Option =>
  new Option(`${flag} <list>`, `of ${known.join(",")}`)
    .argParser((text) =>
      text
        .split(",")
        .map((wanted) => known.find((one) => one === wanted) ?? refuse(`of ${known.join(", ")}`)),
    )
    .default(known, "all");

export const againstOption = (): Option =>
  new Option("--against <commit>", "also measures this commit or release, which is built once");

/** The names and the `cli.js` of this build, and of the commit that `--against` names. */
export function buildsOf(against: string | undefined, command: Command): Map<string, string> {
  const builds = new Map([["this build", CURRENT_CLI]]);
  if (against === undefined) return builds;
  const cli = builtCli(against);
  if (cli === undefined) command.error(`error: this repository has no commit "${against}"`);
  return builds.set(against, cli);
}
