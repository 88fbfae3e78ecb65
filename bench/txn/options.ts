/** What `npm run bench -- txn` can be told. */
import { time, whole } from "../../cli/common/numbers.ts";
import { type Declare, listOption, regionsOption } from "../options.ts";

export const EXPERIMENTS = ["transfers", "isolation"] as const;
export type Experiment = (typeof EXPERIMENTS)[number];

export interface Options {
  readonly only: readonly Experiment[];
  /** Windows that count, of each load. */
  readonly rounds: number;
  /** Length of a window. */
  readonly seconds: number;
  /** Operations under way at any time. */
  readonly clients: number;
  /** Accounts of the bank. */
  readonly keys: number;
  readonly regions: number;
  readonly directory: string;
  /** PostgreSQL is left out. */
  readonly alone?: true;
}

export const declareOptions: Declare = (command) =>
  command
    .addOption(listOption("--only", EXPERIMENTS))
    .option("--rounds <n>", "windows of each load that count, after a warm-up", whole(1), 3)
    .option("--seconds <n>", "length of a window", time(1), 3)
    .option("--clients <n>", "operations under way at any time", whole(1), 64)
    .option("--keys <n>", "accounts of the bank", whole(4), 100_000)
    .addOption(regionsOption(2))
    .option("--directory <dir>", "where servers keep their data while they run", "rutile-data")
    .option("--alone", "leave out PostgreSQL");
