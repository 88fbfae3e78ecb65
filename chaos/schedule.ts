/** The file in which a failed run's faults are saved. It names no command: the user gives that. */
import { accessSync, constants, readFileSync, statSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { problemOf } from "../runtime/problem.ts";
import type { Size } from "./cluster/cluster.ts";
import { RunFailure } from "./failure.ts";
import { CATALOG } from "./faults/catalog.ts";
import { type Fault, MAX_FAULTS } from "./faults/choices.ts";
import { KINDS } from "./faults/kinds.ts";
import { decodeText } from "../runtime/text-file.ts";

export interface Schedule extends Size {
  readonly faults: readonly Fault[];
}

const FORMAT = "rutile chaos 1";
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
    const text = decodeText(readFileSync(path));
    const read = JSON.parse(text) as (Schedule & { format: unknown }) | null;
    if (read?.format !== FORMAT) throw new Error("it is no schedule of rutile chaos");
    const { stores, members, faults } = read;
    if (![1, 3, 4].includes(stores) || ![1, 3].includes(members))
      throw new Error("stores must be 1, 3 or 4, and members 1 or 3");
    if (!Array.isArray(faults) || faults.length > MAX_FAULTS)
      throw new Error(`faults must be a list of at most ${MAX_FAULTS}`);
    for (const [i, fault] of (faults as readonly (Fault | null)[]).entries()) {
      const problem = problemOfFault(fault);
      if (problem !== undefined) throw new Error(`fault ${i + 1} is not valid: ${problem}`);
    }
    return { stores, members, faults };
  } catch (error) {
    throw new RunFailure(`cannot read ${path}: ${problemOf(error)}`);
  }
}

function problemOfFault(fault: Fault | null): string | undefined {
  if (fault === null || typeof fault !== "object") return "it must be an object";
  const { kind, moment, variant, site, number, key = "", keyNumber = 1, seconds } = fault;
  const oneOf = (field: string, values: readonly string[]): string =>
    `"${field}" must be one of ${[...new Set(values)].join(", ")}`;
  if (!KINDS.includes(kind)) return oneOf("kind", KINDS);
  const { choices } = CATALOG[kind];
  const moments = choices.map((one) => one.moment);
  if (!moments.includes(moment)) return `${oneOf("moment", moments)} for ${kind}`;
  const variants = choices.filter((one) => one.moment === moment).map((one) => one.variant);
  if (!variants.includes(variant)) return `${oneOf("variant", variants)} for ${kind}`;
  if (typeof site !== "string") return '"site" must be a string';
  if (!Number.isInteger(number)) return '"number" must be a whole number';
  if (typeof key !== "string") return '"key" must be a string';
  if (!Number.isInteger(keyNumber)) return '"keyNumber" must be a whole number';
  if (typeof (fault.encodesBorder ?? false) !== "boolean")
    return '"encodesBorder" must be true or false';
  if (typeof seconds !== "number" || seconds < 0 || seconds > MAX_SECONDS)
    return `"seconds" must be a number from 0 to ${MAX_SECONDS}`;
  return undefined;
}
