/**
 * The record of all hunts by which the simulator is judged: a file with a line of JSON for each.
 * `npm run planted -- --table` adds to it, and the table in the documentation is made of it.
 */
import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { BUDGETS, type PlantedBug } from "./bug.ts";
import { BUGS } from "./bugs.ts";
import type { Hunted } from "./hunt.ts";

/** From the root of the repository. */
export const HUNTS = "test/planted/record.jsonl";

interface Line {
  readonly bug: string;
  /** The first seed. */
  readonly first: number;
  /** Day and name of the last commit that changed what was hunted in. */
  readonly build: string;
}

/** A hunt by random seeds, as far as it has come. */
export interface Entry extends Line, Hunted {}

/** A long run that adds to the record. */
export interface Run {
  readonly root: string;
  /** A copy as it was at the beginning: what is built in `root` meanwhile does not matter. */
  readonly original: string;
  readonly build: string;
  /** Whether hunts of other builds are made again. */
  readonly renew: boolean;
}

/** Whether nothing is left to do in a hunt. */
export const isOver = ({ tier }: PlantedBug, { caught, seeds }: Entry): boolean =>
  caught !== undefined || seeds >= BUDGETS[tier];

export const readHunts = (root: string): readonly Entry[] =>
  read(join(root, HUNTS)) as readonly Entry[];

/** Puts a hunt in the place of what was known of it. */
export const addHunt = (root: string, entry: Entry): void => add(join(root, HUNTS), entry);

function read(file: string): readonly Line[] {
  if (!existsSync(file)) return [];
  const lines = readFileSync(file, "utf8").split("\n");
  return lines.filter((line) => line !== "").map((line) => JSON.parse(line) as Line);
}

function add(file: string, line: Line): void {
  const others = read(file).filter(({ bug, first }) => bug !== line.bug || first !== line.first);
  const lines = [...others, line].sort(
    (a, b) => placeOf(a.bug) - placeOf(b.bug) || a.first - b.first,
  );
  // Whoever is interrupted here leaves one or the other.
  writeFileSync(`${file}.new`, lines.map((one) => `${JSON.stringify(one)}\n`).join(""));
  renameSync(`${file}.new`, file);
}

const placeOf = (bug: string): number => BUGS.findIndex(({ id }) => id === bug);
