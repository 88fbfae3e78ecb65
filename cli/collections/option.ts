/** The options that name a user's file. What they need is loaded only if they are given. */
import { Option } from "commander";
import type { Repair } from "../../backup/node/collection-definitions.ts";

export interface CollectionFlags {
  readonly collection?: string;
}

export const collectionOption = (): Option =>
  new Option(
    "--collection <file#export>",
    "go through a collection that your JavaScript or TypeScript file exports, such as db.ts#items",
  ).conflicts("raw");

export const repairOption = (): Option =>
  new Option(
    "--repair <file>",
    "if the keys are a part of a collection that this module exports, repair its indexes at once",
  ).conflicts(["raw", "collection"]);

/** Loads the file at once, so that a mistake in it stops the command before its writes. */
export async function repairOfFlags(flags: {
  readonly repair?: string;
}): Promise<Repair | undefined> {
  if (flags.repair === undefined) return undefined;
  return (await import("./migration.ts")).loadRepair(flags.repair);
}
