/** Keys, requests and the outcomes of commits, in the words of a report. */
import type { Key } from "../../engine/base/bytes.ts";
import { printable } from "../../runtime/printable.ts";
import { clientKeyText } from "../../sim/base/trace/key-text.ts";
import { describeRequest } from "../../sim/frontends/simulation/calls/requests.ts";
import type { Target } from "./traffic/targets.ts";
import type { Transaction } from "./traffic/transactions.ts";

const short = (text: string, length: number): string =>
  printable(text.length > length ? `${text.slice(0, length)}…` : text);

export const keyText = (key: Key): string => short(clientKeyText(key), 100);

export const borderText = ({ request }: Target, border: Key): string =>
  keyText(border.slice(request.prefixBytes) as Key);

/** A commit request may name only the primary key, but it stands for all. */
export function describeTarget({ request, txn }: Pick<Target, "request" | "txn">): string {
  const keys = request.kind === "commit" && txn?.writes.size ? [...txn.writes] : request.keys;
  return (txn ? `${txn.name}'s ` : "") + short(describeRequest({ ...request, keys }), 400);
}

/** `own` is what the fault says about itself. At a commit, the commit's fate is added. */
export function describeEffect({ commits, txn }: Target, own: string): string {
  if (!commits || (txn!.isAnswered === true && own !== "")) return own;
  return own === "" ? fateOf(txn!) : `${own}: ${fateOf(txn!)}`;
}

/**
 * The transaction's locks must have been resolved. The relay knows what the client was sent, but
 * not what the client has told the program.
 */
export function fateOf({ commitTs, isAnswered }: Transaction): string {
  const effect = commitTs === undefined ? "had no effect" : "took effect";
  return `this commit ${effect}, and its client got ${isAnswered ? "the" : "no"} answer`;
}
