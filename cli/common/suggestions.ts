/**
 * Suggests a command for an unknown word. Spelling alone would answer `get` with `set`, so a word
 * that asks to read is answered only with a command that reads.
 */
import type { Command } from "commander";
import { nearestName } from "../../engine/base/spelling.ts";

const wordsOf = (text: string): readonly string[] => text.split(" ");

/** Words that ask for many things, for one, and for a state; each with the commands that fit. */
const READING = [
  [wordsOf("list ls all keys scan"), wordsOf("list scan show")],
  [
    wordsOf("get show read view print cat display describe inspect find fetch query lookup"),
    wordsOf("get show status list"),
  ],
  [wordsOf("status info stat stats state check health"), wordsOf("status health show list")],
] as const;
/** The other commands that change nothing. */
const READERS = wordsOf(
  "watch ttl versions locks export stores regions members may-stop serving feature-level permissions verify encryption dump",
);
const SYNONYMS = ["remove delete del rm drop", "add create new", "set put update write"].map(
  wordsOf,
);
const READING_WORDS = [...READING.flatMap(([words]) => words), ...READERS];
/** The reading words that are recognized even when they are misspelt. */
const COMMON_READING_WORDS = [
  ...wordsOf("get list show status info view read describe scan health"),
  ...READERS,
];

/** Makes `command`, and all commands below it, suggest in this way. */
export function suggestCommands(command: Command): void {
  if (command.commands.length === 0) return;
  command.on("command:*", ([word = ""]: readonly string[]) => {
    const meant = suggestionFor(command, word);
    const hint = meant === undefined ? "" : ` (did you mean ${nameFrom(command, meant)}?)`;
    command.error(`error: unknown command '${word}'${hint}`, { code: "commander.unknownCommand" });
  });
  for (const child of command.commands) suggestCommands(child);
}

const childOf = (parent: Command | null | undefined, name: string): Command | undefined =>
  parent?.commands.find((one) => one.name() === name);

function suggestionFor(parent: Command, word: string): Command | undefined {
  const names = parent.commands.map((one) => one.name());
  // If two words are equally near, the first is taken.
  const known = [...COMMON_READING_WORDS, ...names, ...SYNONYMS.flat()];
  const letters = (text: string): string => Array.from(text).sort().join("");
  const meant =
    [...known, ...READING_WORDS].find((one) => one === word.toLowerCase()) ??
    known.find((one) => letters(one) === letters(word)) ??
    nearestName(word, known) ??
    (word.length > 2 ? known.find((one) => one.startsWith(word)) : undefined);
  if (meant === undefined) return undefined;
  if (READING_WORDS.includes(meant)) return readerFor(parent, meant);
  const synonyms = SYNONYMS.find((words) => words.includes(meant)) ?? [];
  return [meant, ...synonyms].map((name) => childOf(parent, name)).find(Boolean);
}

function readerFor(parent: Command, word: string): Command | undefined {
  const group = childOf(parent, "ctl") ?? parent;
  const fitting = READING.find(([words]) => words.includes(word))?.[1];
  if (fitting === undefined) return childOf(group, word) ?? childOf(group.parent, word);
  // `stores` lists what `store` changes.
  const list = childOf(group, "list") ?? childOf(group.parent, `${group.name()}s`);
  return [word, ...fitting]
    .map((name) => (name === "list" ? list : childOf(group, name)))
    .find(Boolean);
}

/** Just the name, if that can replace the unknown word. */
function nameFrom(parent: Command, command: Command): string {
  const pathOf = (one: Command): string =>
    one.parent === null ? one.name() : `${pathOf(one.parent)} ${one.name()}`;
  return command.parent === parent ? command.name() : pathOf(command);
}
