/** The transaction types that expose known isolation anomalies. */
import { unreachable } from "../../../engine/base/assert.ts";
import type { Mode } from "../library.ts";
import type { Access } from "../../checkers/transactions/history.ts";
import { decide } from "../../base/decisions/choices.ts";
import { below, between, chance, pick, type Random } from "../../base/random.ts";
import {
  type WorkloadState,
  type TransactionKind,
  MANY_KEYS,
  nameIn,
  noteUse,
  type Pool,
} from "./state.ts";
import {
  append,
  insert,
  read,
  readAll,
  record,
  remove,
  type HistoryRecorder,
  tryLock,
  write,
  type Writer,
} from "./history-recorder.ts";
import { runAppends } from "./appends.ts";
import { scanSet } from "./sets.ts";
import { readInstants, readSnapshot } from "./snapshots.ts";
import { runRelapse, runTwins } from "./rollbacks.ts";
import { runLongTransaction } from "./long-transactions.ts";

/** Some transactions think for longer than locks live. */
const LONG_THOUGHT_MS = 5000;

export function runTransactionKind(
  writer: Writer,
  transactionKind: TransactionKind,
  mode: Mode,
): Promise<void> {
  if (transactionKind === "instants") return readInstants(writer);
  if (transactionKind === "snapshot") return readSnapshot(writer);
  if (transactionKind === "appends") return runAppends(writer, mode);
  if (transactionKind === "twins") return runTwins(writer, mode);
  if (transactionKind === "relapse") return runRelapse(writer, mode);
  if (transactionKind === "vigil") return runLongTransaction(writer, mode);
  return record(writer, transactionKind, mode, (historyRecorder) =>
    bodyOf(historyRecorder, transactionKind),
  );
}

function bodyOf(
  historyRecorder: HistoryRecorder,
  transactionKind: Exclude<
    TransactionKind,
    "instants" | "snapshot" | "appends" | "twins" | "relapse" | "vigil"
  >,
): Promise<void> {
  const { writer } = historyRecorder;
  switch (transactionKind) {
    case "lists":
      return someSteps(historyRecorder, writer.random, useLists);
    case "registers":
      return someSteps(historyRecorder, writer.random, useRegisters);
    case "set":
      return useSet(historyRecorder);
    case "skew":
      return useSkew(historyRecorder, false);
    case "locking skew":
      return useSkew(historyRecorder, true);
    case "insert":
      return useUnique(historyRecorder);
    case "many":
      return useMany(historyRecorder);
    default:
      return unreachable(transactionKind);
  }
}

/** Several accesses, sometimes with a long pause. */
async function someSteps(
  historyRecorder: HistoryRecorder,
  random: Random,
  step: (
    historyRecorder: HistoryRecorder,
    random: Random,
    workloadState: WorkloadState,
  ) => Promise<void>,
): Promise<void> {
  const count = decide(random, "count", between(random, 1, 6));
  const thoughtAt = chance(random, 40_000) ? below(random, count) : -1;
  for (let i = 0; i < count; i++) {
    if (i === thoughtAt) await think(historyRecorder, random);
    if (i > 0 && chance(random, 250_000)) await tryAnother(historyRecorder, random);
    await step(historyRecorder, random, historyRecorder.writer.workloadState);
  }
}

/** Tries an optional second lock. */
async function tryAnother(historyRecorder: HistoryRecorder, random: Random): Promise<void> {
  const { mode, accesses, writer } = historyRecorder;
  if (!mode.options.pessimistic || !accesses.some(holdsKey)) return;
  const { lists, registers } = writer.workloadState;
  await tryLock(historyRecorder, nameIn(pick(random, [lists, registers]), random));
}

const holdsKey = (access: Access): boolean => access.type !== "read" || access.locking;

const think = ({ writer }: HistoryRecorder, random: Random): Promise<void> =>
  writer.ports.clock.sleep(
    below(random, LONG_THOUGHT_MS) / writer.workloadState.speedup,
    undefined,
  );

async function useLists(
  historyRecorder: HistoryRecorder,
  random: Random,
  { lists }: WorkloadState,
): Promise<void> {
  const key = nameIn(lists, random);
  if (writes(random)) {
    noteUse(lists, key);
    await append(historyRecorder, key);
  } else await look(historyRecorder, lists, key);
}

async function useRegisters(
  historyRecorder: HistoryRecorder,
  random: Random,
  { registers }: WorkloadState,
): Promise<void> {
  const key = nameIn(registers, random);
  if (writes(random)) {
    noteUse(registers, key);
    if (decide(random, "removes", chance(random, 150_000))) await remove(historyRecorder, key);
    else await write(historyRecorder, key);
  } else await look(historyRecorder, registers, key);
}

const writes = (random: Random): boolean => decide(random, "writes", chance(random, 450_000));

/** Reads a key, or all that are in use. */
function look(historyRecorder: HistoryRecorder, { active }: Pool, key: string): Promise<unknown> {
  const { random } = historyRecorder.writer;
  if (decide(random, "reads all", chance(random, 150_000))) {
    return readAll(
      historyRecorder,
      active.map(({ name }) => name),
    );
  }
  return read(historyRecorder, key, decide(random, "locks", chance(random, 250_000)));
}

/** Adds elements to a set, takes some away, and looks at all of it. */
async function useSet(historyRecorder: HistoryRecorder): Promise<void> {
  const { workloadState, random } = historyRecorder.writer;
  const set = nameIn(workloadState.sets, random);
  const looksFirst = chance(random, 400_000);
  if (looksFirst) await scanSet(historyRecorder, set);
  const count = between(random, 0, 2);
  for (let i = 0; i < count; i++) {
    const element = noteUse(workloadState.sets, set);
    await write(historyRecorder, `${set}/${String(element).padStart(3, "0")}`);
  }
  const known = [...workloadState.keys].filter((key) => key.startsWith(`${set}/`));
  const victim = known[below(random, Math.max(1, known.length))];
  if (victim !== undefined && chance(random, 200_000)) await remove(historyRecorder, victim);
  if (count === 0 || chance(random, 300_000)) await scanSet(historyRecorder, set);
}

/** Reads both keys of a pair and writes one: the write skew pattern. */
async function useSkew(historyRecorder: HistoryRecorder, locking: boolean): Promise<void> {
  const { workloadState, random } = historyRecorder.writer;
  const pool = locking ? workloadState.lockingSkews : workloadState.skews;
  const pair = nameIn(pool, random);
  const keys = [`${pair}/a`, `${pair}/b`];
  const [first, second] = chance(random, 500_000) ? keys : keys.reverse();
  if (first === undefined || second === undefined) return;
  await read(historyRecorder, first, locking);
  await read(historyRecorder, second, locking);
  if (chance(random, 50_000)) await think(historyRecorder, random);
  noteUse(pool, pair);
  await write(historyRecorder, chance(random, 500_000) ? first : second);
}

/** Inserts a key that others insert and remove as well. */
async function useUnique(historyRecorder: HistoryRecorder): Promise<void> {
  const { workloadState, random } = historyRecorder.writer;
  const key = nameIn(workloadState.inserts, random);
  noteUse(workloadState.inserts, key);
  if (chance(random, 300_000)) await useRegisters(historyRecorder, random, workloadState);
  if (decide(random, "inserts", chance(random, 600_000))) await insert(historyRecorder, key);
  else await remove(historyRecorder, key);
}

/** Writes many keys, or reads them; and tries for a lock that it can do without. */
async function useMany(historyRecorder: HistoryRecorder): Promise<void> {
  const { workloadState, random } = historyRecorder.writer;
  const many = nameIn(workloadState.many, random);
  const keys = Array.from({ length: MANY_KEYS }, (_, i) => `${many}/${String(i).padStart(3, "0")}`);
  if (decide(random, "reads all", chance(random, 400_000))) {
    await readAll(historyRecorder, keys);
    return;
  }
  noteUse(workloadState.many, many);
  for (const key of keys) await write(historyRecorder, key);
  if (chance(random, 700_000)) await tryAnother(historyRecorder, random);
}
