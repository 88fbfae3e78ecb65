/**
 * State shared by the isolation workload's clients: history, contended keys and operation mix. Keys
 * are retired after some writes to keep lists short.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import type { Transaction } from "../../checkers/transactions/history.ts";
import type { World } from "../../kernel/world.ts";
import { decide } from "../../base/decisions/choices.ts";
import { seededDraws } from "../../base/decisions/decisions.ts";
import { below, pick, type Random } from "../../base/random.ts";
import { boundOf, type Mix, mixOf, type Readers, readersOf, type ReadParams } from "../library.ts";
import type { Counts } from "../definition.ts";

/** What a client does in one transaction. */
export type TransactionKind =
  | "lists"
  | "registers"
  | "set"
  | "locking skew"
  | "skew"
  | "insert"
  | "many"
  | "appends"
  | "twins"
  | "relapse"
  | "vigil"
  | "snapshot"
  | "instants";

/** Mutable: one for each run. */
export interface WorkloadState {
  readonly world: World;
  readonly mix: Mix;
  readonly readers: Readers;
  /** What pauses and the TTLs of locks are divided by. */
  readonly speedup: number;
  readonly boundMs: number | undefined;
  readonly transactionKinds: readonly (readonly [
    weight: number,
    transactionKind: TransactionKind,
  ])[];
  /** Finished transactions and their outcomes. */
  readonly history: Recorded[];
  readonly refusals: Refusal[];
  /** Issued timestamps, for historical reads. */
  readonly instants: bigint[];
  /** Every key that anybody has tried to write. */
  readonly keys: Set<string>;
  readonly lists: Pool;
  readonly registers: Pool;
  readonly inserts: Pool;
  readonly sets: Pool;
  readonly skews: Pool;
  readonly lockingSkews: Pool;
  readonly many: Pool;
  /** Has no names unless there are appenders. */
  readonly logs: Pool;
  readonly twins: Pool;
  readonly relapses: Pool;
  readonly longTransactions: Pool;
  nextValue: number;
}

export interface Recorded extends Transaction {
  readonly transactionKind: TransactionKind;
  /** How it was committed, and why it failed if it did. */
  readonly how: string;
  readonly reason: string;
}

/** An insert that was refused because the key is there. */
export interface Refusal {
  readonly name: string;
  readonly key: string;
  readonly startTs: bigint;
  readonly end: number;
}

/** Names of which a few are in use at a time, each for a number of writes. Mutable. */
export interface Pool {
  readonly prefix: string;
  readonly limit: number;
  readonly active: { readonly name: string; uses: number }[];
  next: number;
}

const DENSE = { speedup: 20, keys: 3 } as const;

export interface RecordedParams extends ReadParams, Counts<"recorded" | "collectors"> {
  /** More clients, which run many short transactions at once (`appends.ts`). */
  readonly appenders?: number;
  /** Transactions have short pauses and TTLs and more keys, and calls time out early. */
  readonly isDense?: boolean;
  /** Transactions get timestamps and values as in an embedded database. */
  readonly directCalls?: boolean;
}

export function workloadStateOf(world: World, workload: RecordedParams): WorkloadState {
  const readers = readersOf(workload);
  const { speedup, keys } = workload.isDense === true ? DENSE : { speedup: 1, keys: 1 };
  const random = seededDraws(world.decisions, "desk");
  const weighted = (
    transactionKind: TransactionKind,
    usual: number,
  ): readonly [number, TransactionKind] => [pick(random, [0, usual, 3 * usual]), transactionKind];
  const transactionKinds = [
    weighted("lists", 4),
    weighted("registers", 3),
    weighted("set", 2),
    weighted("skew", 2),
    weighted("locking skew", 2),
    weighted("insert", 2),
    weighted("many", 1),
    weighted("snapshot", 2),
    weighted("instants", 1),
    // Separate random streams, so that adding these did not change existing seeds.
    [pick(seededDraws(world.decisions, "desk/twins"), [0, 0, 1, 6]), "twins"],
    [pick(seededDraws(world.decisions, "desk/relapse"), [0, 0, 1, 6]), "relapse"],
    [pick(seededDraws(world.decisions, "desk/vigil"), [0, 0, 0, 2]), "vigil"],
  ] as const;
  const drawn = transactionKinds.some(([weight]) => weight > 0);
  const pool = (prefix: string, count: number, limit: number): Pool => {
    const made: Pool = { prefix, limit, active: [], next: 0 };
    for (let i = 0; i < count * keys; i++) made.active.push(nextOf(made));
    return made;
  };
  return {
    world,
    mix: mixOf(random, readers, speedup),
    speedup,
    readers,
    boundMs: boundOf(random),
    transactionKinds: drawn ? transactionKinds : [[1, "lists"]],
    history: [],
    refusals: [],
    instants: [],
    keys: new Set(),
    lists: pool("list", pick(random, [2, 4, 8]), 32),
    registers: pool("register", pick(random, [2, 4, 8]), 64),
    inserts: pool("unique", 3, 40),
    sets: pool("set", 1, 40),
    skews: pool("skew", 2, 30),
    lockingSkews: pool("locked", 2, 30),
    many: pool("many", 2, 10),
    logs: pool("log", workload.appenders ? 64 : 0, 32),
    twins: pool("common", 4, 20),
    relapses: pool("again", 4, 5),
    longTransactions: pool("watched", 4, 20),
    nextValue: 1,
  };
}

/** Keys that are written together: as many as make resolvers clear a whole region at once. */
export const MANY_KEYS = 18;

const nextOf = (pool: Pool): { readonly name: string; uses: number } => {
  pool.next += 1;
  return { name: `${pool.prefix}/${String(pool.next).padStart(4, "0")}`, uses: 0 };
};

/** One of the names in use, or another one that the schedule says. */
export const nameIn = ({ active, prefix }: Pool, random: Random): string =>
  decide(random, "key", pick(random, active).name, (said) => said.startsWith(`${prefix}/`));

/** Notes a write under a name, and gives how many there were; the last one retires it. */
export function noteUse(pool: Pool, name: string): number {
  const at = pool.active.findIndex((one) => one.name === name);
  const entry = pool.active[at];
  if (entry === undefined) return pool.limit;
  entry.uses += 1;
  if (entry.uses >= pool.limit) pool.active[at] = nextOf(pool);
  return entry.uses - 1;
}

/** A number that nobody has written, for a write of `key`. */
export function freshNumber(workloadState: WorkloadState, key: string): number {
  workloadState.keys.add(key);
  const value = workloadState.nextValue;
  workloadState.nextValue = value + 1;
  return value;
}

/** Where regions are to be split: before some key that is used, or will be. */
export function workloadStateBorder(workloadState: WorkloadState, random: Random): Key {
  const pools = [
    workloadState.lists,
    workloadState.registers,
    workloadState.sets,
    workloadState.skews,
    workloadState.inserts,
    ...(workloadState.logs.next > 0 ? [workloadState.logs, workloadState.logs] : []),
  ];
  const { prefix, next } = pick(random, pools);
  return `${prefix}/${String(1 + below(random, next + 2)).padStart(4, "0")}` as Key;
}
