/** How an application reaches a database, and what it can do there. */
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import type { ClientConfig } from "pg";
import type { Id, IdRange, Order } from "./orders.ts";
import { cliIn } from "../released.ts";

export type Target =
  | {
      readonly type: "embedded";
      readonly checkout: string;
      readonly directory: string;
      readonly shared: boolean;
    }
  | { readonly type: "cluster"; readonly checkout: string; readonly endpoints: string }
  | { readonly type: "sqlite"; readonly directory: string; readonly shared: boolean }
  | { readonly type: "postgres"; readonly bin: string; readonly connection: ClientConfig }
  | { readonly type: "etcd"; readonly address: string };

export type TargetOf<Type extends Target["type"]> = Extract<Target, { type: Type }>;
export type RutileTarget = TargetOf<"embedded" | "cluster">;

/** SQLite answers at once. */
export type Awaitable<T> = T | Promise<T>;

export const PAGE_ROWS = 20;
export const POSTGRES_CONNECTIONS = 16;

/** The orders, with a unique index by reference and an index by customer and time. */
export interface Table extends Tools {
  /** In one transaction. */
  insert(orders: readonly Order[]): Awaitable<unknown>;
  /** What a user of this system does after a load. */
  analyze?(): Promise<unknown>;
  get(id: Id): Awaitable<Order | undefined>;
  getMany(ids: readonly Id[]): Awaitable<readonly (Order | undefined)[]>;
  byReference(reference: string): Awaitable<Order | undefined>;
  newestOf(customer: number): Awaitable<readonly Order[]>;
  firstPage(): Awaitable<readonly Order[]>;
  count(): Awaitable<number>;
  countByCustomer(): Awaitable<number>;
  scan(order: ScanOrder, visit: (order: Order) => void): Awaitable<void>;
  /** Makes the order `amended`, atomically. With `isLocking`, it first reads it under a lock. */
  amend(id: Id, isLocking: boolean): Awaitable<unknown>;
  /** Sets the status "closed", in one transaction. */
  closeOrders(range: IdRange): Awaitable<unknown>;
  /** `buildIndex`, `countByStatus` and `dropIndex` use a further index, by status and amount. */
  buildIndex(): Awaitable<unknown>;
  countByStatus(status: string): Awaitable<number>;
  dropIndex(): Awaitable<unknown>;
  /** Throws unless the first two indexes match the rows. */
  checkIndexes(): Awaitable<unknown>;
  remove(range?: IdRange): Awaitable<unknown>;
  close(): Awaitable<unknown>;
}

export type ScanOrder = "id" | "reverse" | "customer";

/** Work on files and in other processes. `to` is an empty database of the same system. */
export interface Tools {
  backup(path: string): Promise<unknown>;
  restore(path: string, to: Target): Promise<unknown>;
  /** Runs `work` while another process can open the database. */
  unlocked<T>(work: () => Promise<T>): Promise<T>;
  /** `newProcess` and `commandGet` print the reference of the order with this id. */
  newProcess(id: Id): Promise<string>;
  commandGet(id: Id): Promise<string>;
  /** Prepares the database for `newProcess` and `commandGet`. */
  publish?(order: Order): Promise<unknown>;
  exportAll(path: string): Promise<unknown>;
  importAll(path: string, to: Target): Promise<unknown>;
  /** Rutile's `csvCommand` is missing in a build that has none. A peer has one way for both. */
  csvLoader(path: string, to: Target): Promise<unknown>;
  csvCommand(): Promise<Tools["csvLoader"] | undefined>;
}

/** Plain keys and values. Those of a watch have the prefix `WATCHED`. */
export interface Keys {
  get(key: string): Promise<Uint8Array | undefined>;
  getMany(keys: readonly string[]): Promise<number>;
  put(key: string, value: Uint8Array): Promise<unknown>;
  putMany(keys: readonly string[], value: Uint8Array): Promise<unknown>;
  swap(key: string, expected: Uint8Array, value: Uint8Array): Promise<boolean>;
  /** Reads the pairs from `start` to before `end`, and counts them. */
  scan(start: string, end: string): Promise<number>;
  deleteRange(start: string, end: string): Promise<unknown>;
  /** One transaction, which watches see. */
  commit(keys: readonly string[], value: Uint8Array): Promise<unknown>;
  position(): Promise<bigint>;
  /** Yields the number of changes in each event after the position. */
  watch(from: bigint): AsyncGenerator<number, void, undefined>;
}

export const WATCHED = "w/";

/** The URL of the code that a built checkout ships under this export. */
export function entryOf(checkout: string, name: "./embedded" | "./client" | "./sim"): string {
  const { exports } = JSON.parse(readFileSync(join(checkout, "package.json"), "utf8")) as {
    readonly exports: Readonly<Record<typeof name, { readonly default: string }>>;
  };
  return pathToFileURL(join(checkout, exports[name].default)).href;
}

export const cliOf: (checkout: string) => string = cliIn;

/** Resolves to the output. Rejects unless the status is 0. */
export const runProgram = async (file: string, args: readonly string[]): Promise<string> =>
  (await promisify(execFile)(file, args)).stdout.trim();

export const runCommand = (checkout: string, ...args: readonly string[]): Promise<string> =>
  runProgram(process.execPath, [cliOf(checkout), ...args]);

export const runScript = (code: string): Promise<string> =>
  runProgram(process.execPath, ["--input-type=module", "--no-warnings", "-e", code]);

/** As a literal in a script. */
export const literal = (value: unknown): string => JSON.stringify(value);
