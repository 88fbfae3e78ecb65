/** The reads that clients, snapshots and transactions have in common. */
import type { KeyValue } from "../../client/core/bytes.ts";
import type { Signal } from "../../client/core/ports.ts";
import type { Snapshot } from "../../client/core/reads/snapshot.ts";
import type { Transaction } from "../../client/core/txn/transaction.ts";
import type { TxnClient } from "../../client/core/txn/txn-client.ts";
import {
  anyKey,
  CALL,
  confined,
  type Drawn,
  ISOLATION,
  oneIn,
  optionsOf,
  type OptionsOf,
  PAGING,
  RANGE,
  REPLICAS,
  selectionOf,
} from "./arguments.ts";
import type { Caller, Generator, Rule } from "./caller.ts";
import { describe, generator, PAGED, textOf, UNSEEN_STAGES } from "./caller.ts";
import { type Arbitrary, array } from "./fast-check.ts";
import {
  type Attempt,
  type Instant,
  only,
  type Pair,
  type Read,
  type Selection,
} from "./history.ts";
import { expectRival } from "./rivals.ts";

export type ReadMethod = "get" | "getWithCommitTs" | "batchGet" | "scan";

/** What a read is made on. */
export interface View {
  readonly name: string;
  readonly reader: Pick<TxnClient, ReadMethod>;
  /** Undefined if each read takes a new timestamp. */
  readonly at?: Instant | undefined;
  readonly ignoresLocks?: boolean;
  readonly attempt?: Attempt;
  readonly outer?: Signal | undefined;
}

type Options = Drawn<OptionsOf<TxnClient["get"]>>;
type ScanOptions = Drawn<OptionsOf<TxnClient["scan"]>>;

/** A subspace's `batchGet` returns no expiry, which its adapter marks with null. */
export const pairOf = ({ key, value, expiresAtMs = 0 }: KeyValue): Pair => ({
  key: textOf(key),
  value: textOf(value),
  expiresAtMs: expiresAtMs ?? undefined,
});

/** The reads of such an attempt wait in lock queues, where they can close a cycle. */
const mayHoldLocks = ({ options, locks, claim }: Attempt): boolean =>
  options.pessimistic === true ? locks.size > 0 : claim.isRepeated;

/** Returns the rule of a read, and a function that records its result. */
function begin(
  caller: Caller,
  { at, attempt, outer, ignoresLocks }: View,
  what: string,
  { isolation }: Options,
  has: Selection,
): [Rule, (result: Pick<Read, "seen" | "reverse" | "isPartial">) => void] {
  const span = caller.open();
  const own = attempt && new Map(attempt.writes);
  attempt?.requested.push(has);
  if (attempt !== undefined && (attempt.options.isolation ?? "serializable") === "serializable")
    attempt.claim.ranges.push(has);
  ignoresLocks ??= isolation === "read_committed";
  return [
    {
      readTs: at?.ts,
      outer,
      errors: [attempt !== undefined && mayHoldLocks(attempt) && "deadlock"],
      onError: (error) => attempt && expectRival(caller, what, attempt.claim, error, has),
    },
    (result) => {
      const instant = at ?? { span: caller.close(span) };
      const read: Read = { type: "read", what, at: instant, has, own, ignoresLocks, ...result };
      attempt?.reads.push(read);
      caller.history.add(read);
    },
  ];
}

export async function get(
  caller: Caller,
  view: View,
  key: string,
  options: Options = {},
): Promise<string | undefined> {
  const what = describe(`${view.name}.get`, key, options);
  const [rule, done] = begin(caller, view, what, options, only([key]));
  const value = await caller.call(what, options, rule, (given) => view.reader.get(key, given));
  const seen = value ? [{ key, value: textOf(value) }] : [];
  done({ seen });
  return seen[0]?.value;
}

export async function getWithCommitTs(
  caller: Caller,
  view: View,
  key: string,
  options: Options = {},
): Promise<void> {
  const what = describe(`${view.name}.getWithCommitTs`, key, options);
  const [rule, done] = begin(caller, view, what, options, only([key]));
  const found = await caller.call(what, options, rule, (given) =>
    view.reader.getWithCommitTs(key, given),
  );
  const seen = found ? [{ expiresAtMs: 0, ...found, key, value: textOf(found.value) }] : [];
  done({ seen });
}

export async function batchGet(
  caller: Caller,
  view: View,
  keys: readonly string[],
  options: Options,
): Promise<readonly Pair[]> {
  const what = describe(`${view.name}.batchGet`, keys, options);
  const [rule, done] = begin(caller, view, what, options, only(keys));
  const pairs = await caller.call(what, options, rule, (given) =>
    view.reader.batchGet(keys, given),
  );
  const seen = pairs.map(pairOf).sort((a, b) => (a.key < b.key ? -1 : 1));
  done({ seen });
  return seen;
}

/** Leaves the loop after `most` pairs. */
export async function scan(
  caller: Caller,
  view: View,
  options: ScanOptions,
  most: number = Infinity,
): Promise<readonly Pair[]> {
  const what = describe(`${view.name}.scan`, options);
  const [rule, done] = begin(caller, view, what, options, selectionOf(options));
  const { limit = Infinity, keysOnly, reverse } = options;
  const seen: Pair[] = [];
  let isPartial = true;
  try {
    await caller.call(what, options, { ...rule, ...PAGED }, async (given, lap) => {
      for await (const pair of view.reader.scan(given)) {
        lap(UNSEEN_STAGES);
        caller.expect(keysOnly !== true || pair.value.length === 0, what, "returns a value");
        if (seen.push(keysOnly ? { key: textOf(pair.key) } : pairOf(pair)) === most) break;
      }
    });
    caller.expect(seen.length <= limit, what, `returns ${seen.length} pairs`);
    isPartial = seen.length === Math.min(limit, most);
    return seen;
  } finally {
    done({ seen, reverse, isPartial });
  }
}

const readsWith = (
  options: Arbitrary<Options>,
  scanOptions: Arbitrary<ScanOptions>,
): Record<ReadMethod, Generator<View>> => ({
  get: generator(3, { key: anyKey, options }, (caller, args, view) =>
    get(caller, view, args.key, args.options),
  ),
  getWithCommitTs: generator(2, { key: anyKey, options }, (caller, args, view) =>
    getWithCommitTs(caller, view, args.key, args.options),
  ),
  batchGet: generator(2, { keys: array(anyKey, { maxLength: 5 }), options }, (caller, args, view) =>
    batchGet(caller, view, args.keys, args.options),
  ),
  scan: generator(4, { options: scanOptions, most: oneIn(6, 1, 2) }, (caller, args, view) =>
    scan(caller, view, confined(args.options, caller.history.hasAllKeys), args.most),
  ),
});

type PointRead = Exclude<ReadMethod, "scan">;

/** Generates the reads of snapshots and transactions. */
export const READS: Record<ReadMethod, Generator<View>> = readsWith(
  optionsOf<(Snapshot | Transaction)[PointRead]>(CALL),
  optionsOf<(Snapshot | Transaction)["scan"]>({ ...CALL, ...RANGE, ...PAGING }),
);

export const CLIENT_READS: Record<ReadMethod, Generator<View>> = readsWith(
  optionsOf<TxnClient[PointRead]>({ ...CALL, ...REPLICAS, ...ISOLATION }),
  optionsOf<TxnClient["scan"]>({ ...CALL, ...RANGE, ...PAGING, ...REPLICAS, ...ISOLATION }),
);

export const viewOf = ({ client }: Caller): View => ({ name: "client", reader: client });
