/**
 * How benchmarks read what stands behind their flags, besides what `cli/common/numbers.ts` reads.
 */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { type Command, Option } from "commander";
import { refuse, whole } from "../cli/common/numbers.ts";
import { LAST_RELEASE, packagedCheckout } from "./released.ts";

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
  new Option("--against <build>", "a release, a commit or a built checkout").default(LAST_RELEASE);

/** The built checkout that `--against` names. A release or a commit is built once. */
export const checkoutOf = (name: string, command: Command): string =>
  (existsSync(resolve(name, "package.json")) ? resolve(name) : packagedCheckout(name)) ??
  command.error(`error: "${name}" is no release, commit or built checkout`);
