/** Runs a transaction and records its requests and results. */
import { keyFromBytes } from "../../../engine/base/bytes.ts";
import type { Ports } from "../../../engine/client/ports.ts";
import type { Transaction } from "../../../engine/client/transaction.ts";
import type { TxnClient } from "../../../engine/client/txn-client.ts";
import type { Access, Read } from "../../checkers/transactions/history.ts";
import { violated } from "../../checkers/verdict.ts";
import { chance, pick, type Random } from "../../base/random.ts";
import { countOutcome } from "../../checkers/history.ts";
import { failureOf, type Mode, PATIENCE } from "../library.ts";
import { cellOf, numbersIn } from "../../checkers/cell.ts";
import { type WorkloadState, type TransactionKind, freshNumber } from "./state.ts";

/** Longer values are stored outside the write record. */
const LONG_VALUE = 300;

/** One client of recorded transactions. */
export interface Writer {
  readonly workloadState: WorkloadState;
  readonly ports: Ports;
  readonly txn: TxnClient;
  /** Of the operation under way. */
  random: Random;
  readonly name: string;
  /** Counts its transactions. */
  count: number;
}

/** A transaction under way. */
export interface HistoryRecorder {
  readonly writer: Writer;
  readonly mode: Mode;
  readonly transaction: Transaction;
  readonly accesses: Access[];
  /** Reads implied by a successful commit. */
  readonly implied: Set<Access>;
  /** The key of its insert. */
  inserted: string | undefined;
}

/** Runs `body` in one attempt, and records how it ended. */
export async function record(
  writer: Writer,
  transactionKind: TransactionKind,
  mode: Mode,
  body: (historyRecorder: HistoryRecorder) => Promise<void>,
): Promise<void> {
  const { workloadState, txn } = writer;
  const begin = workloadState.world.timeUs;
  let transaction: Transaction | undefined;
  const began = async (): Promise<void> => {
    transaction = await txn.begin({ ...mode.options, ...PATIENCE });
  };
  const refused = await failureOf(began());
  if (transaction === undefined) {
    countOutcome(workloadState.world, writer.name, transactionKind, "refused");
    checkReason(writer, refused?.reason ?? "", transactionKind);
    return;
  }
  const open: Transaction = transaction;
  const historyRecorder: HistoryRecorder = {
    writer,
    mode,
    transaction: open,
    accesses: [],
    implied: new Set(),
    inserted: undefined,
  };
  let asked = Infinity;
  let commitTs: bigint | undefined;
  const run = async (): Promise<void> => {
    await body(historyRecorder);
    asked = workloadState.world.timeUs;
    commitTs = await open.commit(PATIENCE);
  };
  const failure = await failureOf(run());
  const outcome =
    failure === undefined
      ? "ok"
      : asked < Infinity && failure.reason === "undetermined"
        ? "unknown"
        : "fail";
  const told = { begin, asked, commitTs, outcome, reason: failure?.reason ?? "" } as const;
  note(historyRecorder, transactionKind, told);
  await open.rollback();
}

interface Told {
  readonly begin: number;
  readonly asked: number;
  readonly commitTs: bigint | undefined;
  readonly outcome: "ok" | "fail" | "unknown";
  readonly reason: string;
}

function note(
  historyRecorder: HistoryRecorder,
  transactionKind: TransactionKind,
  told: Told,
): void {
  const { begin, asked, commitTs, outcome, reason } = told;
  const { writer, transaction, mode, accesses, implied, inserted } = historyRecorder;
  const { workloadState } = writer;
  const { startTs } = transaction;
  const { timeUs } = workloadState.world;
  writer.count += 1;
  const name = `${writer.name}/${writer.count}`;
  const end = outcome === "unknown" ? Infinity : timeUs;
  workloadState.history.push({
    name,
    client: writer.name,
    begin,
    end,
    asked,
    outcome,
    startTs,
    commitTs,
    pessimistic: mode.options.pessimistic,
    stale: false,
    accesses: outcome === "ok" ? accesses : accesses.filter((one) => !implied.has(one)),
    transactionKind,
    how: mode.how,
    reason,
  });
  workloadState.instants.push(commitTs ?? startTs);
  countOutcome(
    workloadState.world,
    writer.name,
    transactionKind,
    outcome === "fail" ? "refused" : outcome,
  );
  countOutcome(
    workloadState.world,
    writer.name,
    mode.how,
    outcome === "fail" ? "refused" : outcome,
  );
  if (reason === "exists" && inserted !== undefined) {
    workloadState.refusals.push({ name, key: inserted, startTs, end });
  } else checkReason(writer, reason, transactionKind);
}

function checkReason(
  { workloadState, name }: Writer,
  reason: string,
  transactionKind: TransactionKind,
): void {
  if (reason !== "exists" && reason !== "misuse" && reason !== "cancelled") return;
  const text = `${name} got an unexpected error in operation ${transactionKind}: ${reason}`;
  violated(workloadState.world, "answers", text, { nodes: [name] });
}

/** Reads a key, if asked so with a lock, and writes down what it holds. */
export async function read(
  historyRecorder: HistoryRecorder,
  key: string,
  locking: boolean,
): Promise<readonly number[]> {
  const seen = await fetch(historyRecorder, key, locking);
  historyRecorder.accesses.push({ type: "read", key, seen, locking });
  return seen;
}

/** Some lock waits are shorter than a message delay. */
const SHORT_WAITS_MS: readonly number[] = [1, 1, 2, 20];

/**
 * Tries a lock with a short timeout and continues without it. The request may arrive after the
 * transaction has ended.
 */
export async function tryLock(historyRecorder: HistoryRecorder, key: string): Promise<void> {
  const timeoutMs = pick(historyRecorder.writer.random, SHORT_WAITS_MS);
  let seen: readonly number[] | undefined;
  const locked = async (): Promise<void> => {
    seen = numbersIn(await historyRecorder.transaction.getForUpdate(key, { timeoutMs }));
  };
  const failure = await failureOf(locked());
  if (failure !== undefined && failure.reason !== "timeout") throw failure;
  if (seen !== undefined) historyRecorder.accesses.push({ type: "read", key, seen, locking: true });
}

async function fetch(
  { transaction, mode }: HistoryRecorder,
  key: string,
  locking: boolean,
): Promise<readonly number[]> {
  if (!locking) return numbersIn(await transaction.get(key, PATIENCE));
  if (mode.options.pessimistic) return numbersIn(await transaction.getForUpdate(key, PATIENCE));
  await transaction.lockKeys([key], PATIENCE);
  return numbersIn(await transaction.get(key, PATIENCE));
}

/** Reads some keys at once, without locks. */
export async function readAll(
  historyRecorder: HistoryRecorder,
  keys: readonly string[],
): Promise<void> {
  const pairs = await historyRecorder.transaction.batchGet(keys, PATIENCE);
  historyRecorder.accesses.push(...readsOf(keys, pairs));
}

/** What a batch of reads shows: nothing for those keys that it lacks. */
export function readsOf(
  keys: readonly string[],
  pairs: readonly { readonly key: Uint8Array; readonly value: Uint8Array }[],
): readonly Read[] {
  const found = new Map(pairs.map(({ key, value }) => [keyFromBytes(key) as string, value]));
  return keys.map((key) => ({
    type: "read",
    key,
    seen: numbersIn(found.get(key)),
    locking: false,
  }));
}

/** Appends to a list, using the locking read if there is one. */
export async function append(historyRecorder: HistoryRecorder, key: string): Promise<void> {
  const { pessimistic } = historyRecorder.mode.options;
  const before = chance(historyRecorder.writer.random, 400_000)
    ? await read(historyRecorder, key, pessimistic)
    : await fetch(historyRecorder, key, pessimistic);
  const value = freshNumber(historyRecorder.writer.workloadState, key);
  historyRecorder.accesses.push({ type: "append", key, value });
  await put(historyRecorder, key, [...before, value]);
}

/** Writes a register. */
export async function write(historyRecorder: HistoryRecorder, key: string): Promise<void> {
  const value = freshNumber(historyRecorder.writer.workloadState, key);
  historyRecorder.accesses.push({ type: "write", key, value });
  await put(historyRecorder, key, [value]);
}

export async function remove(historyRecorder: HistoryRecorder, key: string): Promise<void> {
  const value = freshNumber(historyRecorder.writer.workloadState, key);
  historyRecorder.accesses.push({ type: "remove", key, value });
  await historyRecorder.transaction.delete(key, PATIENCE);
}

/** Inserts a register. A commit implies that it did not exist. */
export async function insert(historyRecorder: HistoryRecorder, key: string): Promise<void> {
  const value = freshNumber(historyRecorder.writer.workloadState, key);
  const absent: Read = { type: "read", key, seen: [], locking: true };
  historyRecorder.inserted = key;
  historyRecorder.implied.add(absent);
  historyRecorder.accesses.push(absent, { type: "write", key, value });
  await historyRecorder.transaction.insert(
    key,
    cellOf([value], paddingOf(historyRecorder)),
    PATIENCE,
  );
}

const put = (
  historyRecorder: HistoryRecorder,
  key: string,
  numbers: readonly number[],
): Promise<void> =>
  historyRecorder.transaction.put(key, cellOf(numbers, paddingOf(historyRecorder)), PATIENCE);

const paddingOf = ({ writer }: HistoryRecorder): number =>
  chance(writer.random, 200_000) ? LONG_VALUE : 0;
