/** Log lines for a program's commits, and for its calls that got no answer. */
import type { Key } from "../../../engine/base/bytes.ts";
import { DEFAULT_KEYSPACE, keyspaceOf, PREFIX_BYTES } from "../../../engine/base/keyspace.ts";
import { idOfName } from "../../../engine/placement/keyspaces/keyspaces.ts";
import type { ClientEvent } from "../../../client/core/events.ts";
import type { PdCall, TikvCall } from "../../../engine/protocol/services.ts";
import type { TransactionFacts } from "../../../client/core/ports.ts";
import { type EventType, eventType, type PerRun, perRun } from "../../kernel/run-state.ts";
import type { World } from "../../kernel/world.ts";
import { clientKeyText } from "../../base/trace/key-text.ts";
import { withStoreNames } from "../../kernel/names.ts";
import { callFaults } from "./calls/call-faults.ts";
import { describeLibraryWork, requestOf } from "./calls/requests.ts";
import { namesStores } from "./store-names.ts";
import { type Line, narrateNow } from "../../base/trace/trace.ts";
import { transactionAuthors } from "../../checkers/authors.ts";

/** Keys that a line names. */
const NAMED = 3;
const SUCCEEDED = "has succeeded";
/** TiKV's words for a write conflict, up to the key. The log has no use for the timestamps. */
const CONFLICT = /^write conflict: (?:\w+_ts=\d+, )+key=/;
const UNDETERMINED = "is undetermined";
const KEPT_LINES = 2;
const KEPT_RELATED = 6;
const KEPT_UNDETERMINED = 5;
const INDENT = " ".repeat(12);

interface Item {
  readonly line: string;
}

/** A process has a new client or transaction (`Ports.instrument`). */
export const CLIENT_CREATED: EventType<
  [process: string, target: object, transaction: TransactionFacts | undefined]
> = eventType();

/** The line of each commit, by its start timestamp. */
export const commitLines: PerRun<Map<bigint, Line>> = perRun(() => new Map());

/** The process `name` hears from its client library. */
export function tellEvent(world: World, name: string, event: ClientEvent): void {
  if (event.message !== "committed" && event.message !== "not committed") return;
  const writes = [...(transactionAuthors(world).get(event.startTs)?.writes ?? [])];
  const changed = writes.filter(([, { type }]) => type !== "lock").map(([key]) => key);
  const locked = writes.filter(([, { type }]) => type === "lock").map(([key]) => key);
  const textOf = keyTextIn(world);
  const locks = locked.length === 0 ? "" : `only a lock on ${listed(locked, textOf)}`;
  const keys = [listed(changed, textOf), locks].filter((part) => part !== "").join(", with ");
  const what = `${name}: commit${keys === "" ? "" : ` of ${keys}`}`;
  const tell = (text: string): void => {
    narrateNow(world, "client", `${what} ${text}`);
    commitLines(world).set(event.startTs, world.trace.lines.at(-1)!);
  };
  if (event.message === "committed") return tell(SUCCEEDED);
  const { reason, because } = event;
  const outcome = reason === "undetermined" ? UNDETERMINED : `has failed (${reason})`;
  const cause = because.replace(CONFLICT, "another transaction wrote ");
  tell(`${outcome}: ${namesStores(reason) ? withStoreNames(world, because) : cause}`);
}

/**
 * Shortens an application's log: of each series of successful commits, of changes of leader or of
 * unanswered calls to PD, it keeps the first and last lines. So the servers do not displace the
 * lines of the processes. It also keeps commits of keys that an unanswered call names, and as many
 * other commits as fit into `room` lines.
 */
export function shortenSeries<T extends Item>(
  items: readonly T[],
  room: number,
  isPinned: (item: Item) => boolean = () => false,
): readonly (T | Item)[] {
  if (items.length <= room || !items.some(({ line }) => line.includes(": commit"))) return items;
  const calmer = shortened(items, "changes of leader", ({ line }) => /^ *\S+ +leader /.test(line));
  const rest = shortened(calmer, "unanswered calls to PD", ({ line }) =>
    line.includes("no answer from pd "),
  );
  const unanswered = new Set(items.flatMap(({ line }) => keysIn(line, UNANSWERED_KEYS)));
  const isRelated = ({ line }: Item): boolean =>
    keysIn(line, COMMITTED_KEYS).some((key) => unanswered.has(key));
  const isPlain = (item: Item): boolean => item.line.endsWith(SUCCEEDED) && !isPinned(item);
  const keeping = (ends: number): readonly Item[] =>
    shortened(rest, "commits", isPlain, ends, isRelated);
  let ends = KEPT_LINES;
  while (ends < room && keeping(ends + 1).length <= room) ends += 1;
  return keeping(ends);
}

/** As `shortenSeries`, for bare lines. */
export function withShortSeries(lines: readonly string[], room: number = 0): readonly string[] {
  const items = lines.map((line) => ({ line }));
  return shortenSeries(items, room).map(({ line }) => line);
}

const UNANSWERED_KEYS = /: no answer from .*? to \w+ of (.*?)(?: and \d+ more)?$/;
const COMMITTED_KEYS = /: commit of (.*?)(?: and \d+ more)? has succeeded$/;

const keysIn = (line: string, pattern: RegExp): readonly string[] =>
  pattern.exec(line)?.[1]?.split(", ") ?? [];

/**
 * What to show of lines that are left out: the last undetermined commits. A program often
 * mishandles one long before a check finds the result.
 */
export const lastUndetermined = (lines: readonly string[]): readonly string[] =>
  lines.filter(isUndetermined).slice(-KEPT_UNDETERMINED);

export const isUndetermined = (line: string): boolean => line.includes(` ${UNDETERMINED}: `);

function shortened(
  lines: readonly Item[],
  what: string,
  matches: (item: Item) => boolean,
  ends: number = KEPT_LINES,
  isRelated: (item: Item) => boolean = () => false,
): readonly Item[] {
  const kept: Item[] = [];
  for (let at = 0, end = 1; at < lines.length; at = end++) {
    while (matches(lines[at]!) && end < lines.length && matches(lines[end]!)) end += 1;
    const series = lines.slice(at, end);
    const middle = [...series.keys()].slice(ends, -ends);
    const related = middle.filter((index) => isRelated(series[index]!)).slice(0, KEPT_RELATED);
    let from = Math.min(ends, series.length);
    kept.push(...series.slice(0, from));
    for (const index of [...related, from + middle.length]) {
      if (index - from > 1) kept.push({ line: `${INDENT}… ${index - from} more ${what}` });
      else kept.push(...series.slice(from, index));
      from = index + 1;
      kept.push(...series.slice(index, related.includes(index) ? from : undefined));
    }
  }
  return kept;
}

/** No answer has come to a call of the process `name`. */
export function tellLost(world: World, name: string, to: string, call: TikvCall | PdCall): void {
  const keys = listed(keysOf(call), keyTextIn(world));
  const request = requestOf(call);
  const own = request && describeLibraryWork({ ...request, call: callFaults(world).call });
  const plain = keys === "" ? call.method : `${call.method} of ${keys}`;
  const what = own === undefined ? plain : `its ${own}`;
  narrateNow(world, "client", `${name}: no answer from ${to} to ${what}`);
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

/** Shows a key as the program wrote it, and names any keyspace but the first. */
function keyTextIn({ members }: World): (key: Key) => string {
  const names = members[0]?.config.keyspaces ?? [];
  return (key) => {
    const id = keyspaceOf("transactional", key) ?? keyspaceOf("raw", key);
    const name = names.find((one) => (one === DEFAULT_KEYSPACE ? 0 : idOfName(one)) === id);
    if (name === undefined) return clientKeyText(key);
    const text = clientKeyText(key.slice(PREFIX_BYTES) as Key);
    return name === names[0] ? text : `${text} in keyspace ${name}`;
  };
}

function listed(keys: readonly Key[], textOf: (key: Key) => string = clientKeyText): string {
  const others = keys.length - NAMED;
  const named = keys.slice(0, NAMED).map(textOf).join(", ");
  return others > 0 ? `${named} and ${others} more` : named;
}
