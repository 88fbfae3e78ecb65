/** Makes the tables of options in `docs/reference/ctl.md` from the definitions of the commands. */
import { Command, type Option } from "commander";
import { addBackup, addRestore } from "../../../cli/backup/command.ts";
import { addCert } from "../../../cli/cert/command.ts";
import { addConnectionFlags } from "../../../cli/common/connection.ts";
import { addCtl } from "../../../cli/ctl/commands/all.ts";
import { suite } from "../../harness.ts";
import { checkParts, code, tableOf } from "../../rig/docs/generated.ts";
import { read } from "../../rig/docs/pages.ts";

const test = suite("reference of commands");

type Use = readonly [command: string, option: Option];

const PAGE = "docs/reference/ctl.md";
/** The sections of the page whose own tables explain options of these commands. */
const SECTIONS: Readonly<Record<string, readonly string[]>> = {
  "ctl migrate": ["Migrating"],
  "ctl import": ["Records", "CSV"],
};

/** All commands below `parent` that have no subcommands, with their full names. */
const leavesOf = (parent: Command, path: string = ""): readonly (readonly [string, Command])[] =>
  parent.commands.flatMap((command) => {
    const name = path + command.name();
    return command.commands.length > 0 ? leavesOf(command, `${name} `) : [[name, command] as const];
  });

const usesOf = (program: Command): readonly Use[] =>
  leavesOf(program).flatMap(([name, { options }]) =>
    options.filter(({ hidden }) => !hidden).map((option) => [name, option] as const),
  );

const isExplained = ([command, option]: Use): boolean =>
  read(PAGE)
    .split(/^#+ /m)
    .filter((section) => SECTIONS[command]?.includes(section.split("\n")[0] ?? ""))
    .some((section) => new RegExp(`^\\| \`${option.long}[\` ]`, "m").test(section));

function meaningOf(option: Option): string {
  const { description, argChoices, envVar, mandatory } = option;
  const usual = option.defaultValueDescription ?? String(option.defaultValue ?? "");
  return [
    description.replaceAll(/[\\<$[]/g, "\\$&").replaceAll(/--[\w-]+/g, code),
    ...(argChoices === undefined ? [] : [`one of ${argChoices.map(code).join(", ")}`]),
    ...(usual === "" ? [] : [`by default ${code(usual)}`]),
    ...(envVar === undefined ? [] : [`also read from ${code(envVar)}`]),
    ...(mandatory ? ["required"] : []),
  ].join("; ");
}

const isSame = (a: Option, b: Option): boolean =>
  a.flags === b.flags && meaningOf(a) === meaningOf(b);

/** Lists the commands, or the exceptions if nearly all commands have the option. */
function commandsText(names: readonly string[], all: readonly string[]): string {
  const others = all.filter((name) => !names.includes(name));
  return others.length > 0 && others.length * 4 < names.length
    ? `all except ${others.map(code).join(", ")}`
    : names.map(code).join(", ");
}

/** Commands that give an option the same meaning share its row. */
function optionTable(uses: readonly Use[], commands: readonly string[] = []): string {
  const rows = uses
    .map(([, option]) => option)
    .filter((option, i, all) => all.findIndex((one) => isSame(one, option)) === i)
    .sort((a, b) => Number(a.name() > b.name()) - Number(a.name() < b.name()))
    .map((option) => {
      const names = uses.filter(([name, one]) => name !== "" && isSame(one, option));
      const text = commandsText(
        names.map(([name]) => name),
        commands,
      );
      return [code(option.flags), text, meaningOf(option)];
    });
  return tableOf(["option", "commands", "meaning"], rows);
}

test("the page has every option of ctl, cert, backup and restore", () => {
  const program = new Command();
  for (const add of [addCtl, addCert, addBackup, addRestore]) add(program);
  const shared = addConnectionFlags(new Command()).options;
  const uses = usesOf(program).filter(
    (use) => !isExplained(use) && !shared.some((one) => isSame(one, use[1])),
  );
  const short = (name: string): string => name.replace(/^ctl (recover-pd)?/, "");
  const tableFor = (commands: RegExp): string =>
    optionTable(
      uses.filter(([name]) => commands.test(name)).map(([name, option]) => [short(name), option]),
      leavesOf(program).flatMap(([name]) => (commands.test(name) ? short(name) : [])),
    );
  checkParts(PAGE, {
    connection: optionTable(shared.map((option) => ["", option])),
    ctl: tableFor(/^ctl (?!recover-pd)/),
    "recover-pd": tableFor(/^ctl recover-pd/),
    cert: tableFor(/^cert /),
    backup: tableFor(/^(backup|restore)/),
  });
});

test.run();
