/**
 * A subspace's put that carries unknown fields over needs the value that it replaces. If it must
 * read that first, the transaction's later calls for the key wait for it, and so keep their order.
 */
import { type Key, keyFromBytes } from "../../../engine/base/bytes.ts";
import { stepOptions } from "../../../engine/client/collections/batches.ts";
import type { ReadObserver } from "../../../engine/client/collections/read-observer.ts";
import { internalsOf } from "../../../engine/client/collections/targets.ts";
import { ClientError } from "../../../engine/client/errors.ts";
import type { TransactionInternals } from "../../../engine/client/txn/internals.ts";
import type { Transaction } from "../../../engine/client/txn/transaction.ts";
import type { TxnClient } from "../../../engine/client/txn/txn-client.ts";
import { valueOf } from "../../../engine/client/writes/buffer.ts";
import type { PutOptions } from "../../../engine/client/writes/transaction-options.ts";
import { hadPartialRead } from "./partial-reads.ts";
import { INTERNALS } from "../../../engine/client/reads/internals.ts";

type Target = Transaction | TxnClient;

/** Bound the reads that a transaction remembers, so that its writes need not repeat them. */
const MAX_REMEMBERED = 1024;
const MAX_REMEMBERED_BYTES = 4 << 20;

/** Mutable. */
interface State {
  /** Undefined for a program's wrapper, whose values may differ from the buffered ones. */
  readonly internals: TransactionInternals | undefined;
  /** A value holds until the transaction writes its key. */
  readonly remembered: Map<Key, Uint8Array>;
  rememberedBytes: number;
  /** The last write of each key that has not yet ended. */
  readonly running: Map<Key, Promise<void>>;
}

const states = new WeakMap<object, State>();

/** Notes the result of a read of `from`, if that is a transaction. */
export function remember(from: object, key: Key, bytes: Uint8Array): void {
  if (!("commit" in from)) return;
  const state = stateOf(from);
  if (state.remembered.size === MAX_REMEMBERED || state.rememberedBytes > MAX_REMEMBERED_BYTES) {
    state.remembered.clear();
    state.rememberedBytes = 0;
  }
  state.remembered.set(key, bytes);
  state.rememberedBytes += bytes.length;
}

/** Puts what `valueFor` makes of the value that it replaces. */
export function replace(
  t: Target,
  key: Uint8Array,
  options: PutOptions,
  valueFor: (old: Uint8Array | undefined) => Uint8Array,
): Promise<void> {
  const [state, packed] = [stateOf(t), keyFromBytes(key)];
  const put = (old: Uint8Array | undefined): Promise<void> => t.put(key, valueFor(old), options);
  if (writesAtOnce(state, packed)) {
    const { buffer } = state.internals!;
    if (buffer.overrides(packed)) return put(valueOf(buffer.get(packed)!));
    if (state.remembered.has(packed)) return put(state.remembered.get(packed));
  }
  // A pessimistic transaction replaces the newest value, and any other that of its snapshot.
  const read = isPessimistic(t) ? "getForUpdate" : "get";
  return queued(state, packed, async () => {
    await put(await (t as Transaction)[read](key, stepOptions(options)));
  });
}

/** For the other writes of a key. */
export function inOrder(to: Target, key: Uint8Array, write: () => Promise<void>): Promise<void> {
  if (!hadPartialRead(key) || !("commit" in to)) return write();
  const [state, packed] = [stateOf(to), keyFromBytes(key)];
  return writesAtOnce(state, packed) ? write() : queued(state, packed, write);
}

/**
 * For the reads of a subspace. Undefined unless a write is running that would otherwise have been
 * buffered at once. The writes of a pessimistic transaction or a wrapper never are.
 */
export function observerOf(from: object): ReadObserver | undefined {
  const state = states.get(from);
  if (state === undefined || state.running.size === 0 || !buffersAtOnce(state)) return undefined;
  const { running } = state;
  return {
    remember: () => undefined,
    async inTurn({ keys = [...running.keys()] }, start) {
      const awaited = keys.filter((key) => running.has(key));
      if (awaited.length === 0) return await start();
      const read = Promise.allSettled(awaited.map((key) => running.get(key)!)).then(start);
      const ended = Promise.allSettled([read]).then(() => undefined);
      await Promise.all(awaited.map((key) => queued(state, key, () => ended)));
      return await read;
    },
  };
}

/** For a `clear`, which must see their keys. */
export const runningWrites = (t: Transaction): readonly Promise<void>[] => [
  ...(states.get(t)?.running.values() ?? []),
];

const buffersAtOnce = ({ internals }: State): boolean =>
  internals !== undefined && internals.options.pessimistic !== true;

const writesAtOnce = (state: State, key: Key): boolean =>
  buffersAtOnce(state) && !state.running.has(key);

function queued({ running }: State, key: Key, write: () => Promise<void>): Promise<void> {
  const last = (running.get(key)?.then(write, write) ?? write()).finally(() => {
    if (running.get(key) === last) running.delete(key);
  });
  running.set(key, last);
  return last;
}

function stateOf(t: object): State {
  const known = states.get(t);
  if (known !== undefined) return known;
  const internals = "commit" in t ? unlessWrapped(t) : undefined;
  const state: State = { internals, remembered: new Map(), rememberedBytes: 0, running: new Map() };
  internals?.beforeCommit.push(() => {
    if (state.running.size > 0)
      throw new ClientError("misuse", "a write to a subspace is still running: await it");
  });
  states.set(t, state);
  return state;
}

function unlessWrapped(t: object): TransactionInternals | undefined {
  try {
    return internalsOf(t) as TransactionInternals;
  } catch {
    return undefined;
  }
}

/** A wrapper may still pass this call on to its transaction. */
function isPessimistic(t: object): boolean {
  try {
    return (t as { [INTERNALS](): TransactionInternals })[INTERNALS]().options.pessimistic === true;
  } catch {
    return false;
  }
}
