/** Suggestions and completion, for every command and option of `rutile`. */
import { execFileSync, spawnSync } from "node:child_process";
import type { Command } from "commander";
import * as assert from "uvu/assert";
import { addBackup, addRestore } from "../../../cli/backup/command.ts";
import { addCert } from "../../../cli/cert/command.ts";
import { addCtl } from "../../../cli/ctl/commands/all.ts";
import { addPlayground } from "../../../cli/playground/command.ts";
import { CURRENT_CLI } from "../../../bench/released.ts";
import { addChaos } from "../../../cli/chaos/command.ts";
import { SETTINGS } from "../../../engine/placement/policy/settings.ts";
import { commandLine } from "../../../cli/common/command-line.ts";
import { addPdServer } from "../../../cli/server/pd-server.ts";
import { suggestCommands } from "../../../cli/common/suggestions.ts";
import { addTikvServer } from "../../../cli/server/tikv-server.ts";
import { suite } from "../../harness.ts";

const test = suite("runtime/command-tree");

const program = commandLine("rutile", { write: () => undefined, writeError: () => undefined });
for (const add of [
  addPdServer,
  addTikvServer,
  addPlayground,
  addChaos,
  addBackup,
  addRestore,
  addCert,
  addCtl,
])
  add(program);
suggestCommands(program);

type Node = readonly [path: readonly string[], command: Command];
const walk = (command: Command, path: readonly string[]): Node[] => [
  [path, command],
  ...command.commands.flatMap((one) => walk(one, [...path, one.name()])),
];
const NODES = walk(program, []);
const GROUPS = NODES.filter(([, { commands }]) => commands.length > 0);
const has = ({ commands }: Command, word: string): boolean =>
  commands.some((one) => one.name() === word || one.aliases().includes(word));

/** The path of the command that is suggested for the unknown `word`. */
function suggested(path: readonly string[], word: string): string | undefined {
  try {
    program.parse([...path, word], { from: "user" });
  } catch (error) {
    const { message } = error as Error;
    assert.match(message, "unknown command");
    const name = /did you mean (.*)\?/i.exec(message)?.[1];
    return name?.startsWith("rutile ") ? name.slice(7) : name && [...path, name].join(" ");
  }
  throw new Error(`${word} is a command`);
}

/** With one letter left out, doubled, or swapped with the next. */
const typosOf = (word: string): string[] =>
  Array.from(word).flatMap((letter, at) => {
    const [before, after] = [word.slice(0, at), word.slice(at + 1)];
    const swapped = before + after.slice(0, 1) + letter + after.slice(1);
    return [before + after, before + letter + letter + after, swapped];
  });

test("a word that asks to read gets only a command that reads", () => {
  const words = "get list show status info view read describe stores members scan health".split(
    " ",
  );
  const misspelt = words.flatMap((word) => (word.length > 3 ? typosOf(word) : [`${word}t`]));
  for (const [path, group] of GROUPS) {
    for (const word of [...words, ...misspelt, "ls"].filter((one) => !has(group, one))) {
      const found = suggested(path, word);
      const meant = NODES.find(([other]) => other.join(" ") === found)?.[1];
      const line = `${path.join(" ")} ${word}: ${found}`;
      if (["get", "list", "show"].includes(word) && path[0] !== "cert") assert.ok(meant, line);
      // A group changes nothing by itself.
      if (meant?.commands.length === 0)
        assert.match(meant.description(), /^(list|print|show|check) /, line);
    }
  }
});

test("a misspelt command is suggested", () => {
  for (const [path, group] of GROUPS) {
    for (const name of group.commands.map((one) => one.name()).filter((one) => one.length > 4)) {
      // The others are as near to a second command, or to a word that asks to read.
      const isOwn = (word: string): boolean =>
        !has(group, word) && !word.startsWith("-") && !/^(store|member|stat|li.t$)/.test(word);
      for (const word of typosOf(name).filter(isOwn))
        assert.match(
          suggested(path, word) ?? "",
          [...path, name.replace(/s$/, "")].join(" "),
          word,
        );
    }
  }
});

test("the suggestion is the command that does what was asked", () => {
  for (const [line, meant] of [
    ["ctl config get", "ctl config show"],
    ["ctl store list", "ctl stores"],
    ["ctl store show", "ctl store status"],
    ["ctl member list", "ctl members"],
    ["ctl rule delete", "ctl rule remove"],
    ["ctl set", "ctl put"],
    ["ctl status", "ctl health"],
    ["stores", "ctl stores"],
  ] as const) {
    const words = line.split(" ");
    assert.is(suggested(words.slice(0, -1), words.at(-1)!), meant);
  }
  const { status, stderr } = spawnSync(process.execPath, [CURRENT_CLI, "ctl", "config", "get"]);
  assert.is(`${status} ${String(stderr)}`, "2 error: unknown command 'get' (did you mean show?)\n");
});

test("bash completes every command, option, choice and setting", () => {
  // Words as bash splits them, and what must be among the candidates.
  const cases: (readonly [readonly string[], readonly string[]])[] = [
    [["ctl", "config", "set", ""], Object.keys(SETTINGS)],
    [["ctl", "config", "show", ""], Object.keys(SETTINGS)],
    [["ctl", "config", "show", "--store", "=", "1", "gc"], ["gc.enable-compaction-filter"]],
    [["tikv-server", "-s", "ctl", "--data"], ["--data-dir"]],
    [["sim", "rep"], ["replay"]],
  ];
  for (const [path, { commands, options, registeredArguments }] of NODES) {
    const words = registeredArguments[0]?.argChoices ?? commands.map((one) => one.name());
    if (words.length > 0) cases.push([[...path, ""], words]);
    cases.push([[...path, "--"], options.flatMap(({ long, hidden }) => (hidden ? [] : long!))]);
    for (const { long = "", argChoices: choices } of options) {
      if (choices === undefined) continue;
      cases.push(
        [[...path, long, ""], choices],
        [[...path, long, "="], choices],
        [[...path, long, "=", choices[0]![0]!], [choices[0]!]],
        [[...path, `${long}=`], choices.map((choice) => `${long}=${choice}`)],
      );
    }
  }
  const script = execFileSync(process.execPath, [CURRENT_CLI, "ctl", "completion", "bash"]);
  const calls = cases.map(([words]) => {
    const quoted = words.map((word) => `'${word}'`).join(" ");
    return `COMP_WORDS=(rutile ${quoted}); COMP_CWORD=${words.length}; _rutile; echo "\${COMPREPLY[*]}"`;
  });
  const input = `${String(script)}${calls.join("\n")}\n`;
  const lines = execFileSync("bash", { input, encoding: "utf8" }).split("\n");
  for (const [at, [words, expected]] of cases.entries()) {
    const offered = lines[at]!.split(" ");
    assert.equal(
      expected.filter((word) => !offered.includes(word)),
      [],
      words.join(" "),
    );
  }
});

test.run();
