/** The exit statuses of commands that talk to a cluster, and how such a command fails. */
import { ClientError } from "../../client/core/errors.ts";
import { printable } from "../../runtime/printable.ts";

export const EXIT = {
  /** The command ran and the answer is no: not found, damaged, degraded. */
  negative: 1,
  usage: 2,
  /** No connection, no leader, or no reply in time. */
  unavailable: 3,
  refused: 4,
  /** A write may or may not have been applied. */
  undetermined: 5,
} as const;

export class CommandError extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/** Turns a `CommandError` or `ClientError` into one line on standard error and an exit status. */
export async function runCommand(body: () => Promise<void>): Promise<void> {
  // A remark that cannot be printed must not change the status.
  process.stderr.on("error", () => undefined);
  try {
    await body();
  } catch (error) {
    if (!(error instanceof CommandError || error instanceof ClientError)) throw error;
    process.stderr.write(`error: ${printable(error.message)}\n`);
    process.exitCode = error instanceof CommandError ? error.status : statusOf(error);
  }
}

function statusOf({ reason }: ClientError): number {
  if (reason === "misuse") return EXIT.usage;
  if (reason === "undetermined") return EXIT.undetermined;
  return reason === "timeout" || reason === "cancelled" ? EXIT.unavailable : EXIT.refused;
}
