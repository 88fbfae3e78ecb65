/**
 * What a program's own operations have come to, as far as its story needs it: commits that failed,
 * and answers that never came.
 */
import type { Key } from "../../engine/base/bytes.ts";
import { keyText } from "../../engine/client/bytes.ts";
import type { ClientEvent } from "../../engine/client/events.ts";
import type { PdCall, TikvCall } from "../../engine/protocol/services.ts";
import type { World } from "../kernel/world.ts";
import { narrate } from "../trace/trace.ts";
import { transactionAuthors } from "../checkers/authors.ts";

/** Keys that a line names. */
const NAMED = 3;

/** The process `name` hears from its client library. */
export function tellEvent(world: World, name: string, event: ClientEvent): void {
  if (event.message !== "not committed") return;
  const { timeUs, trace } = world;
  const keys = listed([...(transactionAuthors(world).get(event.startTs)?.writes.keys() ?? [])]);
  const { reason, because } = event;
  const outcome = reason === "undetermined" ? "is undetermined" : `has failed (${reason})`;
  const what = `commit${keys === "" ? "" : ` of ${keys}`}`;
  narrate(trace, timeUs, "client", `${name}: ${what} ${outcome}: ${because}`);
}

/** No answer has come to a call of the process `name`. */
export function tellLost(world: World, name: string, to: string, call: TikvCall | PdCall): void {
  const keys = listed(keysOf(call));
  const what = keys === "" ? call.method : `${call.method} of ${keys}`;
  narrate(world.trace, world.timeUs, "client", `${name}: no answer from ${to} to ${what}`);
}

/** Those that the call names one by one. */
function keysOf({ request }: TikvCall | PdCall): readonly Key[] {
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
  const named = keys.slice(0, NAMED).map(keyText).join(", ");
  return others > 0 ? `${named} and ${others} more` : named;
}
