/** Applies the rule of `path-mistakes.ts` to all arguments of a command that are paths. */
import type { Command } from "commander";
import { pathWarning } from "../../runtime/path-mistakes.ts";

/** The placeholders by which a command declares a path. */
const PATH = /^(?:directory|directories|file|path)$/;

export function pathWarnings(command: Command): readonly string[] {
  const flags = command.options.flatMap((option) => {
    const placeholder = /[<[](\w+)/.exec(option.flags)?.[1] ?? "";
    const key = option.attributeName();
    const name = command.getOptionValueSource(key) === "env" ? option.envVar : option.long;
    return PATH.test(placeholder)
      ? { name: name ?? key, value: command.getOptionValue(key) as unknown }
      : [];
  });
  const positional = command.registeredArguments.flatMap((argument, i) =>
    PATH.test(argument.name())
      ? { name: `the ${argument.name()}`, value: command.processedArgs[i] as unknown }
      : [],
  );
  return [...positional, ...flags].flatMap(({ name, value }) =>
    [value]
      .flat()
      .flatMap((one) => (isBackupUrl(command, name, one) ? [] : (pathWarning(name, one) ?? []))),
  );
}

/** A backup may be in S3, and its commands refuse all other URLs of this form. */
const isBackupUrl = (command: Command, name: string, value: unknown): boolean =>
  ["backup", "restore"].includes(command.name()) &&
  ["the directory", "--base"].includes(name) &&
  /^\w+:\/\//.test(String(value));
