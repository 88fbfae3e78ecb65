/**
 * Keeps the order of a client's raw writes to one key in an overload. A store may refuse a write
 * with a signal, and that write must not be sent again behind a later one. If the later one
 * replaces the key, the refused write needs no attempt: it is linearized just before that one.
 */
import type { Key } from "../../base/bytes.ts";
import * as tree from "../../base/tree.ts";
import type { Tree } from "../../base/tree.ts";
import type { Context } from "../../protocol/gen/kvrpcpb.ts";
import type { TikvCall, TikvReply } from "../../protocol/services.ts";
import type { Backoff } from "../calls/backoff.ts";
import { ClientError } from "../errors.ts";
import type { FencedWrite } from "./write-fence.ts";

const OVERTAKEN = "the write was not repeated, because it would follow a later write of its key";
const POLL_MS = 50;

export class OvertakenError extends ClientError {
  /** As in the request: with the prefix of a keyspace. */
  readonly keys: ReadonlySet<Key>;

  constructor(keys: ReadonlySet<Key>, cause: string) {
    super("timeout", `${OVERTAKEN}: ${cause}`);
    this.keys = keys;
  }
}

/** The writes of one key, by their sequence numbers. */
interface KeyWrites {
  readonly key: Key;
  /** Those in progress, in ascending order. */
  readonly pending: number[];
  /** The latest that has succeeded, and the latest that is known to have replaced the value. */
  succeeded: number;
  replaced: number;
  /** The latest that has waited for later ones. */
  waiter: number;
  /** The latest compare-and-swap that has found another value than it expected. */
  mismatched: number;
  /** The latest range deletion in `pending`. */
  range: number;
}

export class WriteOrder {
  sequence = 0;
  /** By column family, the keys of the writes in progress that a store may refuse. */
  readonly families: Map<string, Tree<KeyWrites>> = new Map();
}

export class OrderedWrite {
  readonly #order: WriteOrder;
  readonly #fenced: FencedWrite | undefined;
  #sequence = 0;
  #cf = "";
  readonly #keys: KeyWrites[] = [];
  #hidesSignal = false;
  #sent: TikvCall | undefined;

  constructor(order: WriteOrder, fenced: FencedWrite | undefined) {
    this.#order = order;
    this.#fenced = fenced;
  }

  /** Returns what to send as the next attempt, or undefined if all its keys were replaced. */
  attempt(call: TikvCall): TikvCall | undefined {
    const omitted = this.#fenced?.omitted;
    const rest = omitted === undefined ? call : without(call, omitted);
    if (this.#sequence === 0 && rest !== undefined) this.#begin(rest);
    this.#sent = rest;
    return rest !== undefined && this.#hidesSignal ? withoutSignal(rest) : rest;
  }

  /** Call this with the response to the last attempt, unless it has a region error. */
  noteResponse(response: object): void {
    const { error, succeed } = response as { readonly error?: string; readonly succeed?: boolean };
    const family = this.#order.families.get(this.#cf);
    if (family === undefined || !this.#sent || error !== "") return;
    // A shared request may have left out some keys of its first attempt.
    let at = 0;
    for (const key of keysOf(this.#sent, family)) {
      const writes = this.#keys[at]?.key === key ? this.#keys[at++] : tree.get(family, key);
      if (writes === undefined) continue;
      if (succeed === false) writes.mismatched = Math.max(writes.mismatched, this.#sequence);
      else writes.succeeded = Math.max(writes.succeeded, this.#sequence);
      if (this.#hasNoLoss) writes.replaced = Math.max(writes.replaced, this.#sequence);
    }
  }

  /**
   * After a refusal, waits for the outcomes of later writes. Throws if it cannot keep its order.
   */
  async awaitLater(backoff: Backoff, cause: string): Promise<void> {
    const own = this.#sequence;
    const isOpen = ({ succeeded, pending }: KeyWrites): boolean =>
      succeeded < own && pending.at(-1)! > own;
    for (const writes of this.#keys) writes.waiter = Math.max(writes.waiter, own);
    while (this.#keys.some(isOpen))
      await backoff.ports.clock.sleep(backoff.timeoutMs(POLL_MS), backoff.signal);
    const omitted = new Set(this.#fenced?.omitted);
    const overtaken = new Set<Key>();
    for (const { key, succeeded, replaced } of this.#keys) {
      if (replaced > own && this.#isReplaceable) omitted.add(key);
      else if (succeeded > own && !omitted.has(key)) overtaken.add(key);
    }
    // The other writes of a shared request go on, also those whose keys were replaced.
    if (omitted.size > 0) this.#fenced!.omitted = omitted;
    if (overtaken.size > 0) throw new OvertakenError(overtaken, cause);
  }

  end(): void {
    if (this.#keys.length === 0) return;
    const { families } = this.#order;
    const family = tree.edit(families.get(this.#cf)!);
    for (const { key, pending } of this.#keys) {
      if (pending.length === 1) family.remove(key);
      else pending.splice(pending.indexOf(this.#sequence), 1);
    }
    this.#save(family.done());
  }

  #save(family: Tree<KeyWrites>): void {
    if (family.size === 0) this.#order.families.delete(this.#cf);
    else this.#order.families.set(this.#cf, family);
  }

  /**
   * A lost attempt may take effect at an unknown time. This is also false for a compare-and-swap,
   * which depends on the value before it.
   */
  get #hasNoLoss(): boolean {
    return this.#fenced?.lost.length === 0 && !this.#fenced.hasUnrecordedLoss;
  }

  get #isReplaceable(): boolean {
    return this.#hasNoLoss && this.#sent?.method !== "RawDeleteRange";
  }

  #begin(call: TikvCall): void {
    const { families } = this.#order;
    const { context, cf: named } = call.request as { readonly context: Context; cf?: string };
    const cf = named || "default";
    const hasSignal = context.signalAgeMs > 0;
    this.#sequence = ++this.#order.sequence;
    if (!hasSignal && families.size === 0) return;
    this.#sent = call;
    this.#cf = cf;
    this.#hidesSignal = !this.#isReplaceable;
    const known = families.get(cf) ?? tree.empty<KeyWrites>();
    const family = tree.edit(known);
    for (const key of keysOf(call, known)) {
      const writes = family.get(key);
      if (writes === undefined) {
        if (!hasSignal) continue;
        // A push to an empty array would reserve room for many more elements.
        const pending = [this.#sequence];
        const added = {
          key,
          pending,
          succeeded: 0,
          replaced: 0,
          waiter: 0,
          mismatched: 0,
          range: 0,
        };
        family.set(key, added);
        this.#keys.push(added);
        continue;
      }
      // A shared request may have a key many times.
      if (writes.pending.at(-1) === this.#sequence) continue;
      if (call.method === "RawDeleteRange") {
        // Otherwise a series of overlapping deletions would keep every key, once for each.
        if (writes.pending.at(-1) === writes.range) continue;
        writes.range = this.#sequence;
      }
      // Swaps may go on failing until the refused write takes effect, such as a lock's release.
      const maySpin = Math.min(writes.waiter, writes.mismatched) > writes.succeeded;
      if (maySpin && call.method === "RawCompareAndSwap") continue;
      // If each new write of a key were refused too, the earlier ones would wait for ever.
      this.#hidesSignal ||= writes.waiter > writes.succeeded;
      writes.pending.push(this.#sequence);
      this.#keys.push(writes);
    }
    this.#save(family.done());
  }
}

/** The reply to a put or a deletion that needs no attempt. */
export const successOf = ({ method }: TikvCall): TikvReply =>
  ({ method, response: { regionError: undefined, error: "" } }) as TikvReply;

/** For a range deletion, these are its keys among the `known` ones. */
function keysOf({ method, request }: TikvCall, known: Tree<unknown>): readonly Key[] {
  if (method === "RawBatchPut") return request.pairs.map(({ key }) => key);
  if (method === "RawBatchDelete") return request.keys;
  if (method === "RawDeleteRange")
    return Array.from(tree.entries(known, request.startKey, request.endKey), ([key]) => key);
  const hasKey = method === "RawPut" || method === "RawDelete" || method === "RawCompareAndSwap";
  return hasKey ? [request.key] : [];
}

/** Undefined if no key is left. */
function without(call: TikvCall, omitted: ReadonlySet<Key>): TikvCall | undefined {
  const { method, request } = call;
  if (method === "RawPut" || method === "RawDelete")
    return omitted.has(request.key) ? undefined : call;
  if (method === "RawBatchDelete") {
    const keys = request.keys.filter((key) => !omitted.has(key));
    return keys.length === 0 ? undefined : { method, request: { ...request, keys } };
  }
  if (method !== "RawBatchPut") return call;
  const isKept = (_: unknown, i: number): boolean => !omitted.has(request.pairs[i]!.key);
  const pairs = request.pairs.filter(isKept);
  const ttls = request.ttls.length > 1 ? request.ttls.filter(isKept) : request.ttls;
  return pairs.length === 0 ? undefined : { method, request: { ...request, pairs, ttls } };
}

/** A store then refuses the call only if its timeout is short. */
function withoutSignal({ method, request }: TikvCall): TikvCall {
  const { context } = request as { readonly context: Context };
  return { method, request: { ...request, context: { ...context, signalAgeMs: 0 } } } as TikvCall;
}
