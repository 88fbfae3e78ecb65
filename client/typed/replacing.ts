/**
 * A subspace's put with a schema needs the value that it replaces, to keep its unknown fields. If
 * it must read that first, the transaction's later calls for the key wait for it, and so keep their
 * order.
 */
import { EMPTY_KEY, type Key, keyFromBytes } from "../../engine/base/bytes.ts";
import { stepOptions } from "../core/collections/batches.ts";
import { conflictOr } from "../core/collections/changed-meanwhile.ts";
import type { ReadObserver } from "../core/collections/read-observer.ts";
import type { Completion } from "../core/collections/schema.ts";
import { internalsOf } from "../core/collections/targets.ts";
import { ClientError } from "../core/errors.ts";
import type { TransactionInternals } from "../core/txn/internals.ts";
import type { Transaction } from "../core/txn/transaction.ts";
import { type RetryOptions, type TxnClient, withoutExpiry } from "../core/txn/txn-client.ts";
import { valueOf } from "../core/writes/buffer.ts";
import type { PutOptions } from "../core/writes/transaction-options.ts";
import { INTERNALS } from "../core/reads/internals.ts";

type Target = Transaction | TxnClient;

/** Bound the reads that a transaction remembers, so that its writes need not repeat them. */
const MAX_REMEMBERED = 1024;
const MAX_REMEMBERED_BYTES = 4 << 20;
/** Stands for the keys of a scan. No subspace has it. */
const ANY_KEY = EMPTY_KEY;

/** The last call for each key. */
type Queues = Map<Key, Promise<unknown>>;

/** Mutable. */
interface State {
  /** Undefined for a program's wrapper, whose values may differ from the buffered ones. */
  readonly internals: TransactionInternals | undefined;
  /** A value holds until the transaction writes its key. */
  readonly remembered: Map<Key, Uint8Array | undefined>;
  rememberedBytes: number;
  /** The writes that have not yet ended. */
  readonly running: Queues;
  /** The reads that wait for such a write. A read looks at the buffer as soon as it begins. */
  readonly waiting: Queues;
}

const states = new WeakMap<object, State>();

/** Notes the result of a read of `from`, if that is a transaction. */
export function remember(from: object, key: Uint8Array | Key, bytes: Uint8Array | undefined): void {
  if (!("commit" in from)) return;
  const state = stateOf(from);
  if (state.remembered.size === MAX_REMEMBERED || state.rememberedBytes > MAX_REMEMBERED_BYTES) {
    state.remembered.clear();
    state.rememberedBytes = 0;
  }
  state.remembered.set(typeof key === "string" ? key : keyFromBytes(key), bytes);
  state.rememberedBytes += bytes?.length ?? 0;
}

/** Puts what `complete` makes of the value that it replaces. */
export function replace(
  to: Target,
  key: Uint8Array,
  options: RetryOptions & PutOptions,
  complete: Completion,
  bytes: Uint8Array,
): Promise<void> {
  if (!("transaction" in to)) return replaceIn(to, key, options, complete);
  const alone = (): Promise<void> =>
    to.transaction((t) => replaceIn(t, key, options, complete), withoutExpiry(options));
  if (unlessWrapped(to) !== undefined) return alone();
  // The transactions of a program's wrapper may bypass what its `put` does.
  return to
    .get(key, { ...stepOptions(options), separate: true })
    .then((old) => (complete(old, to) === bytes ? to.put(key, bytes, options) : alone()));
}

function replaceIn(
  t: Target,
  key: Uint8Array,
  options: PutOptions,
  complete: Completion,
): Promise<void> {
  const [state, packed] = [stateOf(t), keyFromBytes(key)];
  async function put(old: Uint8Array | undefined): Promise<void> {
    let bytes: Uint8Array;
    try {
      bytes = complete(old, t);
    } catch (error) {
      const parts = partsBehind(t);
      throw parts ? await conflictOr(error, parts, packed, stepOptions(options)) : error;
    }
    await t.put(key, bytes, options);
  }
  if (writesAtOnce(state, packed)) {
    const { buffer } = state.internals!;
    if (buffer.overrides(packed)) return put(valueOf(buffer.get(packed)!));
    if (state.remembered.has(packed)) return put(state.remembered.get(packed));
  }
  // A pessimistic transaction replaces the newest value, and any other that of its snapshot.
  const read = partsBehind(t)?.options.pessimistic === true ? "getForUpdate" : "get";
  return queuedWrite(state, packed, async () => {
    await put(await (t as Transaction)[read](key, stepOptions(options)));
  });
}

/** For the other writes of a key. Only in a subspace that `mayReplace` can a later put read it. */
export function inOrder(
  to: Target,
  key: Uint8Array,
  mayReplace: boolean,
  write: () => Promise<void>,
): Promise<void> {
  if (!(mayReplace || hasDelayedCalls(to)) || !("commit" in to)) return write();
  const [state, packed] = [stateOf(to), keyFromBytes(key)];
  return writesAtOnce(state, packed) ? write() : queuedWrite(state, packed, write);
}

/**
 * For the reads of a subspace. Undefined unless a write is running that would otherwise have been
 * buffered at once. The writes of a pessimistic transaction or a wrapper never are.
 */
export function observerOf(from: object): ReadObserver | undefined {
  if (!hasDelayedCalls(from)) return undefined;
  const { running, waiting } = stateOf(from);
  return {
    remember: () => undefined,
    inTurn({ keys }, start) {
      const writes = keys === undefined ? [...running.values()] : callsFor(running, keys);
      if (writes.length === 0) return start();
      const turn = Promise.allSettled(writes);
      const read = turn.then(start);
      for (const key of keys ?? [ANY_KEY]) void queued(waiting, key, [], () => turn);
      return read;
    },
  };
}

/** For a `clear`, which must come after them. */
export function delayedCalls(t: Transaction): readonly Promise<unknown>[] {
  const state = states.get(t);
  return state === undefined ? [] : [...state.running.values(), ...state.waiting.values()];
}

function hasDelayedCalls(t: object): boolean {
  const state = states.get(t);
  return state !== undefined && state.running.size + state.waiting.size > 0 && buffersAtOnce(state);
}

const buffersAtOnce = ({ internals }: State): boolean =>
  internals !== undefined && internals.options.pessimistic !== true;

const writesAtOnce = (state: State, key: Key): boolean =>
  buffersAtOnce(state) && !state.running.has(key) && waitingReads(state, key).length === 0;

const waitingReads = ({ waiting }: State, key: Key): Promise<unknown>[] =>
  callsFor(waiting, [key, ANY_KEY]);

const callsFor = (queues: Queues, keys: readonly Key[]): Promise<unknown>[] =>
  keys.flatMap((key) => queues.get(key) ?? []);

/** The write ends only once the reads that wait for it have begun, so no commit precedes them. */
async function queuedWrite(state: State, key: Key, write: () => Promise<void>): Promise<void> {
  await queued(state.running, key, waitingReads(state, key), write);
  await Promise.all(waitingReads(state, key));
}

/** Makes `call` after the earlier one for `key`, and after `others`. */
function queued(
  queues: Queues,
  key: Key,
  others: readonly Promise<unknown>[],
  call: () => Promise<unknown>,
): Promise<unknown> {
  const earlier = [...callsFor(queues, [key]), ...others];
  const last = (earlier.length === 0 ? call() : Promise.allSettled(earlier).then(call)).finally(
    () => {
      if (queues.get(key) === last) queues.delete(key);
    },
  );
  queues.set(key, last);
  return last;
}

function stateOf(t: object): State {
  const known = states.get(t);
  if (known !== undefined) return known;
  const internals = "commit" in t ? unlessWrapped(t) : undefined;
  const state: State = {
    internals,
    remembered: new Map(),
    rememberedBytes: 0,
    running: new Map(),
    waiting: new Map(),
  };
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
function partsBehind(t: object): TransactionInternals | undefined {
  try {
    return (t as { [INTERNALS](): TransactionInternals })[INTERNALS]();
  } catch {
    return undefined;
  }
}
