/** What all our command lines have in common: one line for an error, and status 2 after it. */
import { fstatSync, writeFileSync } from "node:fs";
import { constants } from "node:os";
import { Command, CommanderError } from "commander";
import { printable } from "../../runtime/printable.ts";
import { problemOf } from "../../runtime/problem.ts";
import { pathWarnings } from "./path-arguments.ts";
import { refuseUsage, USAGE_STATUS } from "./serve.ts";

export interface Output {
  readonly write: (text: string) => void;
  readonly writeError: (text: string) => void;
}

export const STANDARD: Output = {
  write: (text) => void process.stdout.write(text),
  writeError: (text) => void process.stderr.write(text),
};

/** A command line that throws where commander would end the process: see `statusOf`. */
export const commandLine = (name: string, { write, writeError }: Output = STANDARD): Command =>
  new Command(name)
    .helpOption("-h, --help", "print this help")
    .helpCommand(false)
    .enablePositionalOptions()
    .showSuggestionAfterError()
    .exitOverride()
    .hook("preAction", (_, command) => {
      for (const warning of pathWarnings(command)) writeError(`warning: ${printable(warning)}\n`);
    })
    .configureOutput({
      writeOut: write,
      writeErr: writeError,
      outputError: (text, out) =>
        out(text.replace(/\n\(Did/, " (did").replace(/[^\n]+/g, printable)),
    });

/** A line such as `RUTILE_PD=` in an environment file means that the variable is not set. */
export function unsetEmptyVariables(): void {
  for (const [name, value] of Object.entries(process.env))
    if (name.startsWith("RUTILE_") && value === "") delete process.env[name];
}

/**
 * Ends the process when its standard output fails. If the reader has ended, as `head` does, that is
 * silent and has the status of SIGPIPE.
 */
export function endWithReader(): void {
  const { stdout } = process;
  if (fstatSync(stdout.fd).isFile()) {
    // Node's stream ignores a short write, which is how a full disk first shows.
    stdout["_write"] = (chunk: Buffer, _, done): void => {
      try {
        writeFileSync(stdout.fd, chunk);
      } catch (error) {
        return done(error as Error);
      }
      return done();
    };
  }
  stdout.on("error", (error: NodeJS.ErrnoException) => {
    if (error.code === "EPIPE") process.exit(process.exitCode || 128 + constants.signals.SIGPIPE);
    refuseUsage(`cannot write standard output: ${outputProblem(error)}`);
  });
}

export const outputProblem = (error: unknown): string =>
  (error as NodeJS.ErrnoException).code === "EPIPE" ? "its reader has ended" : problemOf(error);

/**
 * Linux discards a signal for process 1 of a container unless it has a handler. This ends it as the
 * signal would end any other process, while the command has no handler of its own.
 */
export function endOnSignalAsProcessOne(): void {
  if (process.pid !== 1) return;
  for (const signal of ["SIGTERM", "SIGINT"] as const) {
    process.on(signal, () => {
      if (process.listenerCount(signal) === 1) process.exit(128 + constants.signals[signal]);
    });
  }
}

let mustEnd = false;

/** For a command that runs a user's file, whose timers and connections must not outlive it. */
export function endAfterCommand(): void {
  mustEnd = true;
}

/** Only the binary calls this, because a test's process runs many commands. */
export function endIfAsked(): void {
  if (mustEnd) process.stdout.write("", () => process.stderr.write("", () => process.exit()));
}

/** The exit status after `parsing`: 2 where the command line was wrong, else 0. */
export async function statusOf(parsing: Promise<unknown>): Promise<number> {
  try {
    await parsing;
    return 0;
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    return error.exitCode === 0 ? 0 : USAGE_STATUS;
  }
}
