/** Keys, requests and the outcomes of commits, in the words of a report. */
import type { Key } from "../../engine/base/bytes.ts";
import { tableKeyText } from "../../engine/base/table-key-text.ts";
import { printable } from "../../runtime/printable.ts";
import { clientKeyText } from "../../sim/base/trace/key-text.ts";
import { describeRequest, NAMED_KEYS } from "../../sim/frontends/proptest/calls/requests.ts";
import { isRead } from "../../sim/frontends/proptest/calls/catalog.ts";
import { shownKeys, type Target } from "./traffic/targets.ts";
import type { Transaction } from "./traffic/transactions.ts";

type Described = Pick<Target, "request" | "txn" | "tables">;

/** The whole key. `prefixes.ts` shortens the lines that contain it. */
export const keyText = (key: Key): string => printable(tableKeyText(key) ?? clientKeyText(key));

/** For a key without its keyspace. */
const rowOrKeyText = ({ tables }: Described, key: Key): string => tables.rowOf(key) ?? keyText(key);

export const keyOf = (target: Described, key: Key): string =>
  rowOrKeyText(target, key.slice(target.request.prefixBytes) as Key);

/** A commit request may name only the primary key, but it stands for all. */
function keysOf(target: Described): readonly Key[] {
  const { request, txn } = target;
  return request.kind === "commit" && txn?.writes.size ? [...txn.writes] : shownKeys(target);
}

export function describeTarget(target: Described): string {
  const { request, txn } = target;
  const shown = { ...request, keys: keysOf(target) };
  const text = describeRequest(shown, (key) => rowOrKeyText(target, key));
  // A deleted range ends just after its last key.
  const last = isRead(target.request) ? undefined : txn?.deletedRange?.end.replace(/\0$/, "");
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
