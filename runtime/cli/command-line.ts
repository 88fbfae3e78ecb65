/** What all our command lines have in common: one line for an error, and status 2 after it. */
import { constants } from "node:os";
import { Command, CommanderError } from "commander";
import { printable } from "../printable.ts";
import { USAGE_STATUS } from "./serve.ts";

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
    .configureOutput({
      writeOut: write,
      writeErr: writeError,
      outputError: (text, out) =>
        out(text.replace(/\n\(Did/, " (did").replace(/[^\n]+/g, printable)),
    });

/**
 * Whoever reads may stop in the middle, as `head` does: the process ends, as the rest is for
 * nobody.
 */
export function endWithReader(): void {
  process.stdout.on("error", (error: NodeJS.ErrnoException) => {
    if (error.code !== "EPIPE") throw error;
    process.exit();
  });
}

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
