/**
 * Gets the operator's consent before a change that can do harm, such as one that lowers redundancy.
 */
import { createInterface } from "node:readline";
import { printable } from "../../../runtime/printable.ts";
import { CommandError, EXIT } from "../../common/failure.ts";

export const isAtTerminal = (): boolean => process.stderr.isTTY && process.stdin.isTTY;

/** Asks on a terminal, and otherwise refuses `action`. Not for a command that has `--yes`. */
export async function demandConsent(action: string, losses: string): Promise<void> {
  const refuse = (cause: string): never => {
    throw new CommandError(EXIT.refused, `cannot ${action}: ${cause}`);
  };
  if (!isAtTerminal()) refuse(`${losses}; pass --yes to confirm`);
  if (!(await confirm(`warning: ${losses}. Do you want to ${action}?`)))
    refuse("it was not confirmed");
}

/** The end of the input means no. */
async function confirm(question: string): Promise<boolean> {
  process.stderr.write(`${printable(question)} [y/N] `);
  if (process.stdin.readableEnded) return false;
  const lines = createInterface({ input: process.stdin, terminal: false });
  const answer = await new Promise<string>((resolve) => {
    lines.once("line", resolve).once("close", () => resolve(""));
  });
  lines.close();
  return /^y(es)?$/i.test(answer.trim());
}
