/** Hunts of one bug, in processes beside this one. */
import { join } from "node:path";
import { type Helper, startHelper } from "./child.ts";
import type { Hunt, Hunted } from "./hunt.ts";

/** Hunts of one bug begin this far apart, so that they share no seed. */
const STRIDE = 1_000_000;

/** The first seeds of so many hunts. */
export const startsOf = (hunts: number): readonly number[] =>
  Array.from({ length: hunts }, (_, i) => i * STRIDE + 1);

export type Hunter = Helper<Hunt, Hunted>;

/** Starts a process that hunts in the copy that has the bug. */
export const startHunter = (copy: string): Hunter =>
  startHelper<Hunt, Hunted>(join(copy, "dist/test/tools/planted/hunt.js"));
