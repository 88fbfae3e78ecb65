/** The option `--collection`. What it needs is loaded only by a command that is given it. */
import { Option } from "commander";

export interface CollectionFlags {
  readonly collection?: string;
}

export const collectionOption = (): Option =>
  new Option(
    "--collection <file#export>",
    "go through a collection that your JavaScript or TypeScript file exports, such as db.ts#items",
  ).conflicts("raw");
