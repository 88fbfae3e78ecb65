/** Keys, requests and the outcomes of commits, in the words of a report. */
import type { Key } from "../../engine/base/bytes.ts";
import { tableKeyText } from "../../engine/base/table-key-text.ts";
import { printable } from "../../runtime/printable.ts";
import { clientKeyText } from "../../sim/base/trace/key-text.ts";
import { NAMED_KEYS } from "../../sim/frontends/proptest/calls/requests.ts";
import { isRead, shownKeys, type Target } from "./traffic/targets.ts";
import type { Transaction } from "./traffic/transactions.ts";

type Described = Pick<Target, "request" | "txn" | "tables">;

/** The whole key. `prefixes.ts` shortens the lines that contain it. */
export const keyText = (key: Key): string => printable(tableKeyText(key) ?? clientKeyText(key));

export function keyOf({ request, tables }: Described, key: Key): string {
  const own = key.slice(request.prefixBytes) as Key;
  return tables.rowOf(own) ?? keyText(own);
}

/** A commit request may name only the primary key, but it stands for all. */
function keysOf(target: Described): readonly Key[] {
  const { request, txn } = target;
  return request.kind === "commit" && txn?.writes.size ? [...txn.writes] : shownKeys(target);
}

export function describeTarget(target: Described): string {
  const { request, txn } = target;
  const keys = keysOf(target);
  const named = keys.slice(0, NAMED_KEYS).map((key) => keyOf(target, key));
  const others = keys.length > NAMED_KEYS ? ` and ${keys.length - NAMED_KEYS} more` : "";
  const { kind } = request;
  const text =
    keys.length === 0
      ? kind
      : `${kind} ${kind === "scan" ? "from" : "of"} ${named.join(", ")}${others}`;
  // A deleted range ends just after its last key.
  const last = isRead(target) ? undefined : txn?.deletedRange?.end.replace(/\0$/, "");
  const range =
    last === undefined ? "" : `, which deletes all keys up to ${keyOf(target, last as Key)}`;
  return (txn ? `${txn.name}'s ` : "") + text + range;
}

/**
 * The keys that `describeTarget` names, and that may be shortened. A row keeps its table's name.
 */
export const namedKeys = (target: Described): readonly string[] =>
  keysOf(target)
    .slice(0, NAMED_KEYS)
    .map((key) => key.slice(target.request.prefixBytes) as Key)
    .filter((key) => target.tables.tableOf(key) === undefined)
    .map(keyText);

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
