/** The file in which a failed run's faults are saved. It names no command: the user gives that. */
import { accessSync, constants, readFileSync, statSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { problemOf } from "../runtime/problem.ts";
import type { Size } from "./cluster/cluster.ts";
import { RunFailure } from "./failure.ts";
import { choicesFor, type Fault } from "./faults/choices.ts";

export interface Schedule extends Size {
  readonly faults: readonly Fault[];
}

const FORMAT = "rutile chaos 1";
/** Later faults of a run are counted, but not saved. */
export const MAX_FAULTS = 10_000;
const MAX_FILE_BYTES = 16 << 20;
const MAX_SECONDS = 600;

/** A search can take long, so its file is checked first. */
export function checkWritable(path: string): void {
  try {
    const stats = statSync(path, { throwIfNoEntry: false });
    if (stats?.isDirectory() === true) throw new Error("it is a directory");
    accessSync(stats === undefined ? dirname(path) : path, constants.W_OK);
  } catch (error) {
    throw new RunFailure(`cannot write ${path}: ${problemOf(error)}`);
  }
}

export function saveSchedule(path: string, { stores, members, faults }: Schedule): void {
  const head = JSON.stringify({ format: FORMAT, stores, members }).slice(0, -1);
  const lines = faults.map((fault) => `\n  ${JSON.stringify(fault)}`);
  writeFileSync(path, `${head},"faults":[${lines.join(",")}\n]}\n`);
}

export function loadSchedule(path: string): Schedule {
  try {
    const stats = statSync(path);
    if (!stats.isFile() || stats.size > MAX_FILE_BYTES) throw new Error("it is no schedule");
    const read = JSON.parse(readFileSync(path, "utf8")) as (Schedule & { format: unknown }) | null;
    if (read?.format !== FORMAT) throw new Error("it is no schedule of rutile chaos");
    const { stores, members, faults } = read;
    if (![1, 3, 4].includes(stores) || ![1, 3].includes(members))
      throw new Error("stores must be 1, 3 or 4, and members 1 or 3");
    if (!Array.isArray(faults) || faults.length > MAX_FAULTS)
      throw new Error(`faults must be a list of at most ${MAX_FAULTS}`);
    const wrong = faults.findIndex((fault: Fault | null) => !isFault(fault));
    if (wrong >= 0) throw new Error(`fault ${wrong + 1} is not valid`);
    return { stores, members, faults };
  } catch (error) {
    throw new RunFailure(`cannot read ${path}: ${problemOf(error)}`);
  }
}

const isFault = (fault: Fault | null): boolean =>
  fault !== null &&
  choicesFor(fault).length > 0 &&
  typeof fault.site === "string" &&
  Number.isInteger(fault.number) &&
  typeof fault.seconds === "number" &&
  fault.seconds >= 0 &&
  fault.seconds <= MAX_SECONDS;
