/** `ctl completion`: scripts for bash, zsh and fish, derived from the command definitions. */
import { Argument, type Command } from "commander";
import { SETTINGS } from "../../../engine/placement/policy/settings.ts";
import { PD_SCHEMA } from "../../../server/config/pd.ts";
import { TIKV_SCHEMA } from "../../../server/config/tikv-schema.ts";

/** The words that may follow a path of commands, such as `ctl store`, or a path and an option. */
type Table = readonly (readonly [path: string, words: string])[];

interface Grammar {
  /** Subcommands, or the candidates for the first argument, which may depend on an option. */
  readonly words: Table;
  readonly options: Table;
  /** Maps each option that takes a value to its choices, if it has any. */
  readonly values: Table;
}

/** For the arguments that take other words too, and so have no choices. */
function settingNames(): ReadonlyMap<string, readonly string[]> {
  const settings = Object.entries(SETTINGS);
  const names = settings.flatMap(([name, { section }]) => [name, `${section}.${name}`]);
  const sections = new Set(settings.map(([, { section }]) => section));
  const collection = Object.keys(PD_SCHEMA).filter((key) => key.startsWith("gc."));
  return new Map([
    ["rutile ctl config set", names],
    ["rutile ctl config show", [...sections, ...names, ...collection]],
    ["rutile ctl config show --store", Object.keys(TIKV_SCHEMA).filter((key) => key.includes("."))],
  ]);
}

function grammarOf(program: Command): Grammar {
  const walk = (command: Command, path: string): (readonly [string, Command])[] => [
    [path, command],
    ...command.commands.flatMap((one) =>
      [one.name(), ...one.aliases()].flatMap((name) => walk(one, `${path} ${name}`)),
    ),
  ];
  const all = walk(program, "rutile");
  const wordsOf = ({ commands, registeredArguments: [first] }: Command): readonly string[] =>
    first?.argChoices ?? commands.map((one) => one.name());
  const words = new Map([
    ...all.map(([path, one]) => [path, wordsOf(one)] as const),
    ...settingNames(),
  ]);
  return {
    words: [...words].map(([path, list]) => [path, list.join(" ")]),
    options: all.map(([path, { options }]) => [
      path,
      [...options.flatMap(({ long, hidden }) => (hidden ? [] : (long ?? []))), "--help"].join(" "),
    ]),
    values: all.flatMap(([path, { options }]) =>
      options
        .filter(({ required }) => required)
        .flatMap(({ long, short, argChoices = [] }) =>
          [long, short].flatMap((flag) =>
            flag === undefined ? [] : [[`${path} ${flag}`, argChoices.join(" ")] as const],
          ),
        ),
    ),
  };
}

/** Each table becomes a function that prints the words of a path, and fails for an unknown one. */
const functions = (grammar: Grammar, define: (name: string, table: Table) => string): string =>
  (["words", "options", "values"] as const)
    .map((name) => define(`_rutile_${name}`, grammar[name]))
    .join("\n");

/** `_rutile_complete CURRENT EARLIER...` prints the candidates. Without any, files are offered. */
const bourne = (grammar: Grammar): string => `${functions(
  grammar,
  (name, table) => `${name}() {
  case $1 in
${table.map(([path, words]) => `    "${path}") echo "${words}" ;;`).join("\n")}
    *) return 1 ;;
  esac
}`,
)}
_rutile_complete() {
  local current=$1 at=rutile option= argument= listed= word
  shift
  for word in "$@"; do
    _rutile_words "$at \${word%%=*}" >/dev/null && listed="$at \${word%%=*}"
    if [ -n "$option" ]; then [ "$word" = "=" ] || option=
    elif _rutile_values "$at $word" >/dev/null; then option=$word
    elif _rutile_words "$at $word" >/dev/null; then at="$at $word" argument=
    elif [ "\${word#-}" = "$word" ]; then argument=1
    fi
  done
  if [ -n "$option" ]; then _rutile_values "$at $option"
  elif [ "\${current#--*=}" != "$current" ]; then _rutile_values "$at \${current%%=*}"
  elif [ "\${current#-}" != "$current" ]; then _rutile_options "$at"
  elif [ -z "$argument" ]; then _rutile_words "\${listed:-$at}"
  fi
}`;

const SCRIPTS: Readonly<Record<string, (grammar: Grammar) => string>> = {
  bash: (grammar) => `${bourne(grammar)}
_rutile() {
  local current=\${COMP_WORDS[COMP_CWORD]} earlier=() word joins=
  # Bash splits host:port at the colon.
  for word in "\${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
    if [ "$word" = : ]; then joins=1; elif [ -n "$joins" ]; then joins=; else earlier+=("$word"); fi
  done
  # It splits at an equals sign too, unless COMP_WORDBREAKS has none.
  [ "$current" = = ] && current=
  local before=
  case $current in --*=*) before=\${current%%=*}= ;; esac
  local candidates=$(_rutile_complete "$current" "\${earlier[@]}")
  COMPREPLY=($(compgen -P "$before" -W "$candidates" -- "\${current#"$before"}"))
}
complete -o default -F _rutile rutile`,
  zsh: (grammar) => `${bourne(grammar)}
_rutile() {
  local candidates=($(_rutile_complete "\${words[CURRENT]}" "\${(@)words[2,CURRENT-1]}"))
  compset -P 1 '--*='
  compadd -- $candidates || _files
}
compdef _rutile rutile`,
  fish: (grammar) => `${functions(
    grammar,
    (name, table) => `function ${name}
  switch $argv[1]
${table.map(([path, words]) => `    case "${path}"; echo "${words}"`).join("\n")}
    case "*"; return 1
  end
end`,
  )}
function _rutile_complete
  set -l at rutile
  set -l option
  set -l argument
  set -l listed rutile
  set -l current (commandline -ct)
  set -l earlier (commandline -opc)
  set -e earlier[1]
  for word in $earlier
    set -l name (string replace -r -- "=.*" "" $word)
    if _rutile_words "$at $name" >/dev/null; set listed "$at $name"; end
    if test -n "$option"; set option
    else if _rutile_values "$at $word" >/dev/null; set option $word
    else if _rutile_words "$at $word" >/dev/null; set at "$at $word"; set argument
    else if not string match -q -- "-*" $word; set argument 1
    end
  end
  if test -n "$option"; _rutile_values "$at $option"
  else if string match -q -- "--*=*" "$current"
    set -l name (string replace -r -- "=.*" "" $current)
    for value in (_rutile_values "$at $name" | string split -n " "); echo "$name=$value"; end
  else if string match -q -- "-*" "$current"; _rutile_options $at
  else if test -z "$argument"; _rutile_words $listed
  end | string match -ar "[^ ]+"
end
complete -c rutile -f -n "_rutile_complete >/dev/null" -a "(_rutile_complete)"`,
};

export const completionScript = (program: Command, shell: string): string =>
  `${SCRIPTS[shell]!(grammarOf(program))}\n`;

export function addCompletion(ctl: Command): void {
  ctl
    .command("completion")
    .description("print a script that completes all commands of rutile in a shell")
    .helpGroup("Shell:")
    .addArgument(new Argument("<shell>", "the shell").choices(Object.keys(SCRIPTS)))
    .action((shell: string) => void process.stdout.write(completionScript(ctl.parent!, shell)));
}
