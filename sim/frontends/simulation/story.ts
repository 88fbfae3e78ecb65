/** Log lines for a program's commits, and for its calls that got no answer. */
import type { Key } from "../../../engine/base/bytes.ts";
import type { ClientEvent } from "../../../engine/client/events.ts";
import type { PdCall, TikvCall } from "../../../engine/protocol/services.ts";
import type { World } from "../../kernel/world.ts";
import { clientKeyText } from "../../base/trace/key-text.ts";
import { namesStores, withStoreNames } from "./store-names.ts";
import { narrate } from "../../base/trace/trace.ts";
import { transactionAuthors } from "../../checkers/authors.ts";

/** Keys that a line names. */
const NAMED = 3;
const SUCCEEDED = "has succeeded";
/** TiKV's words for a write conflict, up to the key. The log has no use for the timestamps. */
const CONFLICT = /^write conflict: (?:\w+_ts=\d+, )+key=/;
const UNDETERMINED = "is undetermined";
const KEPT_LINES = 2;
const KEPT_UNDETERMINED = 5;
const INDENT = " ".repeat(12);

/** The process `name` hears from its client library. */
export function tellEvent(world: World, name: string, event: ClientEvent): void {
  if (event.message !== "committed" && event.message !== "not committed") return;
  const keys = listed([...(transactionAuthors(world).get(event.startTs)?.writes.keys() ?? [])]);
  const what = `${name}: commit${keys === "" ? "" : ` of ${keys}`}`;
  const tell = (text: string): void =>
    narrate(world.trace, world.timeUs, "client", `${what} ${text}`);
  if (event.message === "committed") return tell(SUCCEEDED);
  const { reason, because } = event;
  const outcome = reason === "undetermined" ? UNDETERMINED : `has failed (${reason})`;
  const cause = because.replace(CONFLICT, "another transaction wrote ");
  tell(`${outcome}: ${namesStores(reason) ? withStoreNames(world, because) : cause}`);
}

/**
 * Shortens an application's log: of each series of successful commits, of changes of leader or of
 * unanswered calls to PD, it keeps the first and last lines. So the servers do not displace the
 * lines of the processes.
 */
export function withShortSeries(lines: readonly string[]): readonly string[] {
  if (!lines.some((line) => line.includes(": commit"))) return lines;
  const fewer = shortened(lines, "commits", (line) => line.endsWith(SUCCEEDED));
  const calmer = shortened(fewer, "changes of leader", (line) => /^ *\S+ +leader /.test(line));
  return shortened(calmer, "unanswered calls to PD", (line) => line.includes("no answer from pd "));
}

/**
 * What to show of lines that are left out: the last undetermined commits. A program often
 * mishandles one long before a check finds the result.
 */
export const lastUndetermined = (lines: readonly string[]): readonly string[] =>
  lines.filter((line) => line.includes(` ${UNDETERMINED}: `)).slice(-KEPT_UNDETERMINED);

function shortened(
  lines: readonly string[],
  what: string,
  matches: (line: string) => boolean,
): readonly string[] {
  const kept: string[] = [];
  for (let at = 0, end = 1; at < lines.length; at = end++) {
    while (matches(lines[at]!) && matches(lines[end] ?? "")) end += 1;
    const series = lines.slice(at, end);
    const middle = series.length - 2 * KEPT_LINES;
    if (middle > 1) series.splice(KEPT_LINES, middle, `${INDENT}… ${middle} more ${what}`);
    kept.push(...series);
  }
  return kept;
}

/** No answer has come to a call of the process `name`. */
export function tellLost(world: World, name: string, to: string, call: TikvCall | PdCall): void {
  const keys = keysText(call);
  const what = keys === "" ? call.method : `${call.method} of ${keys}`;
  narrate(world.trace, world.timeUs, "client", `${name}: no answer from ${to} to ${what}`);
}

/** The keys that a call names one by one, or an empty string. */
export const keysText = (call: { readonly request: object }): string => listed(keysOf(call));

function keysOf({ request }: { readonly request: object }): readonly Key[] {
  const { key, keys, mutations, pairs } = request as {
    readonly key?: Key;
    readonly keys?: readonly Key[];
    readonly mutations?: readonly { readonly key: Key }[];
    readonly pairs?: readonly { readonly key: Key }[];
  };
  if (key !== undefined) return [key];
  return keys ?? (mutations ?? pairs ?? []).map((one) => one.key);
}

function listed(keys: readonly Key[]): string {
  const others = keys.length - NAMED;
  const named = keys.slice(0, NAMED).map(clientKeyText).join(", ");
  return others > 0 ? `${named} and ${others} more` : named;
}
