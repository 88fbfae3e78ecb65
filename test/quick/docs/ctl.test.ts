/** Makes the tables of options in `docs/reference/ctl.md` from the definitions of the commands. */
import { Command, type Option } from "commander";
import { addBackup, addRestore } from "../../../cli/backup/command.ts";
import { addCert } from "../../../cli/cert/command.ts";
import { addConnectionFlags } from "../../../cli/common/connection.ts";
import { addCtl } from "../../../cli/ctl/commands/all.ts";
import { suite } from "../../harness.ts";
import { checkParts, code, tableOf } from "../../rig/docs/generated.ts";

const test = suite("reference of commands");

type Use = readonly [command: string, option: Option];

/** The options of all commands below `parent` that have no subcommands. */
const usesOf = (parent: Command, path: string = ""): readonly Use[] =>
  parent.commands.flatMap((command) => {
    const name = path + command.name();
    if (command.commands.length > 0) return usesOf(command, `${name} `);
    return command.options.filter(({ hidden }) => !hidden).map((option) => [name, option] as const);
  });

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

/** Commands that give an option the same meaning share its row. */
function optionTable(uses: readonly Use[]): string {
  const rows = uses
    .map(([, option]) => option)
    .filter((option, i, all) => all.findIndex((one) => isSame(one, option)) === i)
    .sort((a, b) => Number(a.name() > b.name()) - Number(a.name() < b.name()))
    .map((option) => {
      const names = uses.filter(([name, one]) => name !== "" && isSame(one, option));
      return [code(option.flags), names.map(([name]) => code(name)).join(", "), meaningOf(option)];
    });
  return tableOf(["option", "commands", "meaning"], rows);
}

test("the page has every option of ctl, cert, backup and restore", () => {
  const program = new Command();
  for (const add of [addCtl, addCert, addBackup, addRestore]) add(program);
  const shared = addConnectionFlags(new Command()).options;
  const uses = usesOf(program).filter(([, option]) => !shared.some((one) => isSame(one, option)));
  const tableFor = (commands: RegExp): string =>
    optionTable(
      uses
        .filter(([name]) => commands.test(name))
        .map(([name, option]) => [name.replace(/^ctl (recover-pd)?/, ""), option]),
    );
  checkParts("docs/reference/ctl.md", {
    connection: optionTable(shared.map((option) => ["", option])),
    ctl: tableFor(/^ctl (?!recover-pd)/),
    "recover-pd": tableFor(/^ctl recover-pd/),
    cert: tableFor(/^cert /),
    backup: tableFor(/^(backup|restore)/),
  });
});

test.run();
