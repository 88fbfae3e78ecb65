/** Asks the operator on a terminal before a change. */
import { createInterface } from "node:readline";
import { printable } from "../../../runtime/printable.ts";

export const isInteractive = (): boolean => process.stderr.isTTY && process.stdin.isTTY;

/** The end of the input means no. */
export async function confirm(question: string): Promise<boolean> {
  process.stderr.write(`${printable(question)} [y/N] `);
  if (process.stdin.readableEnded) return false;
  const lines = createInterface({ input: process.stdin, terminal: false });
  const answer = await new Promise<string>((resolve) => {
    lines.once("line", resolve).once("close", () => resolve(""));
  });
  lines.close();
  return /^y(es)?$/i.test(answer.trim());
}
