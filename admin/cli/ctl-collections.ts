/** What `rutile ctl` adds for collections. Their code is loaded only by a command that needs it. */
import { Option } from "commander";
import type { CollectionFlags } from "../collections/option.ts";
import type * as Commands from "../ctl/collections/commands.ts";
import type * as Transfers from "../export/records/commands.ts";
import { usage } from "../ctl/live/input.ts";

type ActionName = keyof typeof Commands | keyof typeof Transfers;
type Action = (...values: never[]) => Promise<void>;

export const INDEX: Option = new Option(
  "--index <name>",
  "with --collection: use this index, whose elements replace the key's",
);

export const MIGRATE_OPTIONS: readonly Option[] = [
  new Option("--dry-run", "only print the plan"),
  new Option("--staged", "also build the indexes that are declared as staged"),
  new Option("--drop", "drop the stored indexes that the file lacks or declares differently"),
];

export const IMPORT_OPTIONS: readonly Option[] = [
  new Option(
    "--key-fields <names>",
    "with --collection: the columns or fields of the key, such as shop,id",
  ),
  new Option(
    "--types <list>",
    "of CSV columns that the schema does not decide, such as at=date,note=skip; a type is string, number, decimal-comma, integer, bigint, boolean, date, bytes, json or skip",
  ),
];

const DECLARATION = `
The file is a module that exports collections, such as this db.mjs:
  import { collection } from "rutile/client";
  import { z } from "zod";
  export const items = collection("items", {
    key: ["string", "integer"],
    value: z.object({ name: z.string(), cents: z.int() }),
    indexes: { byName: { key: ["string"], of: (item) => [item.name] } },
  });`;

/** For the help of a command that loads a user's file. */
export const examples = (...lines: readonly string[]): string =>
  `${DECLARATION}\n\nExamples:\n${lines.map((line) => `  rutile ctl ${line}`).join("\n")}`;

export const MIGRATE_HELP: string = `
To add an index, declare it in the file and run this command. Run it once all processes have that
declaration. It prints its plan first, works under traffic, and continues if you run it again.
${examples("migrate db.mjs --dry-run", "migrate db.mjs", "migrate db.mjs --data-dir ./data")}`;

export const IMPORT_HELP: string = `
With --collection, the input is CSV with a header, or JSON Lines of plain records or of
{key, value}. Without it, the input has the stored values of an export. All lines are checked
before any is written. Equal records are skipped, so you can run an interrupted import again.
${examples("import items.csv --collection db.mjs#items --key-fields shop,id --data-dir ./data", "import items.jsonl --collection db.mjs#items --overwrite").replace("The file is", "The file of --collection is")}`;

export const lazily =
  (name: ActionName): Action =>
  async (...values) => {
    const action: Action =
      name === "importRecords" || name === "exportRecords"
        ? (await import("../export/records/commands.ts"))[name]
        : (await import("../ctl/collections/commands.ts"))[name];
    return action(...values);
  };

/** Runs the action `name` with `--collection`, and otherwise `plain`. */
export const orThrough =
  (plain: Action, name: ActionName): Action =>
  async (...values) => {
    // Commander passes the arguments, the options and the command.
    const flags = values.at(-2)! as CollectionFlags & Readonly<Record<string, unknown>>;
    if (flags.collection !== undefined) return lazily(name)(...values);
    for (const option of ["index", "damaged", "types"])
      if (flags[option] !== undefined) usage(`--${option} needs --collection`);
    if (flags["keyFields"] !== undefined) usage("--key-fields needs --collection");
    return plain(...values);
  };
