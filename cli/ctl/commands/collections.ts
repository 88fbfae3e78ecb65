/** What `rutile ctl` adds for collections. Their code is loaded only by a command that needs it. */
import { Option } from "commander";
import { whole } from "../../common/numbers.ts";
import type { CollectionFlags } from "../../collections/option.ts";
import type * as Commands from "../collections/commands.ts";
import type * as Transfers from "../export/records/commands.ts";
import { usage } from "../live/input.ts";

type ActionName = keyof typeof Commands | keyof typeof Transfers;
type Action = (...values: never[]) => Promise<void>;

export const INDEX: Option = new Option(
  "--index <name>",
  "with --collection: use this index, whose elements replace the key's",
);

export const DROP_FIELDS: Option = new Option(
  "--drop-fields",
  "with --collection: leave out the stored fields that the schema lacks",
);

export const MIGRATE_OPTIONS: readonly Option[] = [
  new Option("--dry-run", "only print the plan"),
  new Option("--staged", "also build the indexes that are declared as staged"),
  new Option("--drop", "drop the stored indexes that the file lacks or declares differently"),
  new Option("--drop-fields", "erase the fields that a migration returns and the schema lacks"),
  new Option(
    "--old-stopped",
    "repair an index whose function has changed; no process has the old one",
  ),
  new Option("--yes", "do not ask at a terminal if running releases would fail"),
];

/** An option that may be given several times. */
const list = (flags: string, description: string): Option =>
  new Option(flags, description).argParser((text, earlier?: string) =>
    earlier === undefined ? text : `${earlier},${text}`,
  );

export const IMPORT_OPTIONS: readonly Option[] = [
  new Option("--key-fields <names>", "the columns or fields of the key, such as shop,id"),
  list(
    "--types <list>",
    "of columns or fields that the schema does not decide, such as at=date,note=skip; a type is string, number, decimal-comma, integer, bigint, boolean, date, bytes, json or skip",
  ),
  list("--rename <list>", "give columns or fields other names, such as 'Flight Date=day,_id=id'"),
  new Option("--time-zone <zone>", "of times without an offset, such as UTC or Europe/Berlin"),
  new Option("--round-times", "round times to the milliseconds that a Date holds"),
  new Option("--round-numbers", "round fractions to the digits that a number holds"),
  new Option("--charset <name>", "of the file, such as windows-1252 (default: UTF-8)"),
  new Option(
    "--from-version <n>",
    "the collection's version in an export that does not record it",
  ).argParser(whole(0)),
  new Option("--drop-fields", "leave out the fields that a migration returns and the schema lacks"),
  new Option("--columns <names>", "of CSV that has no header, such as shop,id,name"),
  new Option("--delimiter <character>", "of CSV, or the word tab (default: as in the header)"),
  new Option("--quoting <style>", "of CSV; backslash is PostgreSQL's text format").choices([
    "csv",
    "backslash",
    "none",
  ]),
  new Option("--null <text>", "the cell of CSV that stands for NULL (default: an empty one)"),
  new Option("--default <text>", "the cell of CSV that leaves an optional field out"),
].map((option) => option.helpGroup("Options with --collection:"));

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
With --collection, the input is CSV, or JSON Lines of plain records or of an export of
records. Without it, the input has the stored values of an export. All lines are checked
before any is written. Equal records are skipped, so you can run an interrupted import again.
${examples("import items.csv --collection db.mjs#items --key-fields shop,id --data-dir ./data", "import items.jsonl --collection db.mjs#items --overwrite").replace("The file is", "The file of --collection is")}`;

export const lazily =
  (name: ActionName): Action =>
  async (...values) => {
    const action: Action =
      name === "importRecords" || name === "exportRecords"
        ? (await import("../export/records/commands.ts"))[name]
        : (await import("../collections/commands.ts"))[name];
    return action(...values);
  };

/** Runs the action `name` with `--collection`, and otherwise `plain`. */
export const orThrough =
  (plain: Action, name: ActionName): Action =>
  async (...values) => {
    // Commander passes the arguments, the options and the command.
    const flags = values.at(-2)! as CollectionFlags & Readonly<Record<string, unknown>>;
    if (flags.collection !== undefined) return lazily(name)(...values);
    for (const option of ["index", "damaged"])
      if (flags[option] !== undefined) usage(`--${option} needs --collection`);
    if (flags["dropFields"] !== undefined) usage("--drop-fields needs --collection");
    const stray = IMPORT_OPTIONS.find((option) => flags[option.attributeName()] !== undefined);
    if (name === "importRecords" && stray !== undefined) usage(`${stray.long} needs --collection`);
    return plain(...values);
  };
