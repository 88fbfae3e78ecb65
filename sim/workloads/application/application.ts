/** One process of an application. All of them share the keys below `app/`. */
import { Key, keyAfter, keyFromBytes, prefixEnd } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import { physicalOf } from "../../../engine/base/timestamp.ts";
import type { KeyValue } from "../../../engine/client/bytes.ts";
import type { Cluster } from "../../../engine/client/cluster.ts";
import type { Ports } from "../../../engine/client/ports.ts";
import type { RetryOptions } from "../../../engine/client/retries.ts";
import type { ScanOptions, Snapshot } from "../../../engine/client/snapshot.ts";
import type { Transaction } from "../../../engine/client/transaction.ts";
import type { TxnClient } from "../../../engine/client/txn-client.ts";
import {
  type ApplicationCheck,
  type ApplicationChecker,
  applicationChecker,
  type Contents,
  type Observation,
  type SeenValue,
} from "../../checkers/application.ts";
import { passed, violated } from "../../checkers/verdict.ts";
import type { World } from "../../kernel/world.ts";
import { below, pick, type Random } from "../../base/random.ts";
import { libraryOf, mixOf, modeOf, PATIENCE } from "../library.ts";

export const prefixRange = (prefix: string): KeyRange => ({
  start: Key(prefix),
  end: prefixEnd(Key(prefix)),
});

export const keyRange = (key: Key): KeyRange => ({ start: key, end: keyAfter(key) });

/** Values that expire. */
export const SESSIONS: KeyRange = prefixRange("app/session/");
/** Rows that are counted before each insert. */
export const ROWS: KeyRange = prefixRange("app/row/");

export const sessionKey = (random: Random): Key => Key(`${SESSIONS.start}${below(random, 5)}`);

/** Rejects with a `ClientError` or a `BackupError` if a fault stops it. */
export type Operation = (application: Application, random: Random) => Promise<void>;
export type Operations = readonly (readonly [weight: number, kind: string, run: Operation])[];

/** A longer value is stored outside its write record. */
const VALUE_BYTES = [0, 0, 300];

export class Application {
  readonly world: World;
  readonly name: string;
  readonly check: ApplicationCheck;
  readonly checker: ApplicationChecker;
  readonly ports: Ports;
  readonly cluster: Cluster;
  readonly txn: TxnClient;
  #lastId = 0;

  constructor(world: World, name: string, check: ApplicationCheck, ports: Ports) {
    this.world = world;
    this.name = name;
    this.check = check;
    this.checker = applicationChecker(world);
    this.ports = ports;
    ({ cluster: this.cluster, txn: this.txn } = libraryOf(world, ports));
  }

  /** Unique in the run. */
  nextId(): string {
    return `${this.name}.${(this.#lastId += 1)}`;
  }

  /** Writes a new value, and records when it expires. */
  async write(
    t: Transaction,
    method: "put" | "insert",
    key: Key,
    expireInMs: number | undefined,
    random: Random,
  ): Promise<void> {
    const value = this.nextId().padEnd(pick(random, VALUE_BYTES));
    await t[method](key, value, { timeoutMs: PATIENCE.timeoutMs, expireInMs });
    if (expireInMs === undefined) return;
    const { expiresAtMs = 0 } = (await t.getWithCommitTs(key))!;
    this.checker.expiries.set(value, expiresAtMs);
    const livesMs = expiresAtMs - physicalOf(t.startTs);
    this.expect(livesMs >= expireInMs, `a value for ${expireInMs} ms expires after ${livesMs}`);
  }

  observed(observation: Observation): void {
    this.checker.observed(this, observation);
  }

  expect(holds: boolean, problem: string): void {
    if (holds) passed(this.world, this.check);
    else violated(this.world, this.check, `${this.name}: ${problem}`, { nodes: [this.name] });
  }

  sleep(ms: number): Promise<void> {
    return this.ports.clock.sleep(ms, undefined);
  }

  now(): Promise<bigint> {
    return this.txn.timestamp(PATIENCE);
  }
}

/** Any way of locking, committing and reading. */
export const anyMode = (random: Random): RetryOptions => ({
  ...modeOf(random, mixOf(random)).options,
  lockTtlMs: pick(random, [300, 1000]),
  ...PATIENCE,
});

export const seenOf = ({ value, expiresAtMs = 0 }: Omit<KeyValue, "key">): SeenValue => ({
  value: keyFromBytes(value),
  expiresAtMs,
});

/** For calls that return a value without its expiry. */
export const contentsOf = (key: Key, value: Uint8Array | undefined): Contents =>
  new Map(value && [[key, { value: keyFromBytes(value), expiresAtMs: undefined }]]);

export async function scanAll(
  from: Snapshot | Transaction,
  options: ScanOptions,
): Promise<Contents> {
  const contents = new Map<Key, SeenValue>();
  for await (const pair of from.scan({ ...PATIENCE, ...options }))
    contents.set(keyFromBytes(pair.key), seenOf(pair));
  return contents;
}
