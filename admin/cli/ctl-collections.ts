/** What `rutile ctl` adds for collections. Their code is loaded only by a command that needs it. */
import { Option } from "commander";
import type { CollectionFlags } from "../collections/option.ts";
import type * as Commands from "../ctl/collections/commands.ts";
import { usage } from "../ctl/live/input.ts";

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

export const lazily =
  (name: keyof typeof Commands): Action =>
  async (...values) =>
    ((await import("../ctl/collections/commands.ts"))[name] as Action)(...values);

/** Runs the action `name` with `--collection`, and otherwise `plain`. */
export const orThrough =
  (plain: Action, name: keyof typeof Commands): Action =>
  async (...values) => {
    // Commander passes the arguments, the options and the command.
    const flags = values.at(-2)! as CollectionFlags & Readonly<Record<string, unknown>>;
    if (flags.collection !== undefined) return lazily(name)(...values);
    for (const option of ["index", "damaged"])
      if (flags[option] !== undefined) usage(`--${option} needs --collection`);
    return plain(...values);
  };
