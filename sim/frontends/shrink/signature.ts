/** When two failures are the same one. */
import { LOST, type Summary } from "../batch/summary.ts";

export type Failure = Pick<Summary, "check" | "text">;

/** Checks whose words tell apart what is wrong: the others always say the same with other data. */
const TOLD_APART: readonly string[] = [
  "assertions",
  "convergence",
  "recovery",
  "answers",
  "workload",
  LOST,
];

/** The check; with its words, but for names and numbers, where it stands for many things. */
export function signatureOf({ check, text }: Failure): string {
  // The text starts with the invariant's quoted name; the rest varies with the data.
  if (check === "invariant") return `${check}: ${text.slice(0, text.indexOf('": ') + 1)}`;
  if (!TOLD_APART.includes(check)) return check;
  const [first = ""] = text.split("\n");
  return `${check}: ${first.replace(/"[^"]*"/g, '""').replace(/[0-9]+/g, "#")}`;
}
