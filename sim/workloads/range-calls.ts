/**
 * A client fills a range and deletes it, while rivals write, lock, count, delete and split it. Each
 * count must equal the length of a scan, and the deletions must report what they have deleted.
 */
import { Key, keyFromBytes, prefixEnd } from "../../engine/base/bytes.ts";
import type { Transaction } from "../../client/core/txn/transaction.ts";
import type { TxnClient } from "../../client/core/txn/txn-client.ts";
import { countKeys } from "../../client/core/txn/unconverted-reads.ts";
import { rangeOf } from "../../engine/mvcc/keys.ts";
import { below, pick, type Random } from "../base/random.ts";
import { archiveOf } from "../checkers/version-archive.ts";
import { tidbPrefix } from "../cluster/keyspaces.ts";
import { asynchronous } from "./async-client.ts";
import { attempt, expect, splitAt } from "./calls.ts";
import { lockAudit } from "./contenders.ts";
import type { ClientContext, Counts, WorkloadDefinition } from "./definition.ts";
import { failureOf, type Library, libraryOf, mixOf, modeOf } from "./library.ts";
import { PATIENCE, readerOf, TIMEOUT } from "./library.ts";

const THINK_US = 300_000;
const OLD = "old";
/** The second is too long for a write record. */
const VALUES = [OLD, OLD.padEnd(300)];
const DELAYS_MS = [0, 0, 1, 2, 4, 8, 16];

interface Round {
  readonly context: ClientContext;
  readonly rival: Library;
  readonly prefix: Key;
  /** The range has the even ones among so many keys. */
  readonly size: number;
  readonly random: Random;
}

export const RANGE_CALLS: WorkloadDefinition<Counts<"rangeCallers">> = {
  count: ({ rangeCallers = 0 }) => rangeCallers,
  client: asynchronous(async (context, ports, operate) => {
    const { world, name } = context;
    const [{ txn }, rival] = [libraryOf(world, ports), libraryOf(world, ports)];
    let rounds = 0;
    await operate(THINK_US, async (random) => {
      const prefix = Key(`${tidbPrefix(world)}own/${name}/${(rounds += 1)}/`);
      const round = { context, rival, prefix, size: pick(random, [8, 8, 20, 60]), random };
      await attempt(context, "delete a range", run(txn, round), "unknown");
    });
  }),
  audit: lockAudit,
};

const keyAt = ({ prefix }: Round, i: number): Key => Key(prefix + String(i).padStart(2, "0"));
const anyKey = (round: Round): Key => keyAt(round, below(round.random, round.size));

async function run(txn: TxnClient, round: Round): Promise<void> {
  const { context, rival, prefix, random } = round;
  await fill(txn, round);
  const startTs = await txn.timestamp(TIMEOUT);
  let reported = 0;
  const remove = async (client: TxnClient): Promise<void> => {
    const deleted = await client.deleteRange({ prefix, ...PATIENCE });
    reported += deleted;
  };
  const later = <T>(work: () => Promise<T>): Promise<T> =>
    rival.cluster.ports.clock.sleep(pick(random, DELAYS_MS), undefined).then(work);
  const rivals = [write, write, count, count, countInTransaction];
  const others = Array.from({ length: below(random, 4) }, () => pick(random, rivals));
  if (below(random, 12) === 0) others.push(() => splitAt(rival.cluster, anyKey(round)));
  const deleters = below(random, 4) === 0 ? [txn, rival.txn] : [txn];
  const [failures] = await Promise.all([
    Promise.all(deleters.map((client) => failureOf(later(() => remove(client))))),
    ...others.map((other) => failureOf(later(() => other(round)))),
  ]);
  for (const failure of failures) if (failure !== undefined) throw failure;
  for await (const { key, value } of txn.scan({ prefix, ...TIMEOUT })) {
    const isNew = !keyFromBytes(value).startsWith(OLD);
    expect(context, "committed reads", isNew, `finds ${keyFromBytes(key)} after its deletion`);
  }
  await count(round);
  const archive = archiveOf(context.world);
  const keys = archive.within(rangeOf({ startKey: prefix, endKey: prefixEnd(prefix) }));
  if (archive.unknown.length > 0 || keys.some(({ encoded }) => archive.heldLocks.has(encoded)))
    return;
  const deletes = keys
    .flatMap(({ versions }) => versions)
    .filter((one) => one.type === "delete" && one.startTs > startTs).length;
  const problem = `reports ${reported} deleted keys, but has deleted ${deletes}`;
  expect(context, "committed reads", reported === deletes, problem);
}

/** Also leaves deleted and expired keys, and records that change nothing. */
async function fill(txn: TxnClient, round: Round): Promise<void> {
  const { random, size } = round;
  const puts = Array.from({ length: size / 2 }, (_, i) => ({
    key: keyAt(round, 2 * i),
    value: pick(random, VALUES),
    expireInMs: pick(random, [undefined, undefined, undefined, 1, 60_000]),
  }));
  const [deleted, locked] = [anyKey(round), anyKey(round)];
  const transact = (body: (t: Transaction) => Promise<unknown>): Promise<unknown> =>
    txn.transaction(body, { ...modeOf(random, mixOf(random)).options, ...PATIENCE });
  await transact(async (t) => {
    for (const { key, value, expireInMs } of puts) await t.put(key, value, { expireInMs });
  });
  if (below(random, 2) === 0)
    await transact((t) => t.delete(deleted).then(() => t.lockKeys([locked])));
}

function write(round: Round): Promise<unknown> {
  const { rival, random } = round;
  const keys = [anyKey(round), anyKey(round)];
  const pauseMs = pick(random, DELAYS_MS);
  const body = async (t: Transaction): Promise<void> => {
    for (const key of keys) await t.put(key, "new");
    await rival.cluster.ports.clock.sleep(pauseMs, undefined);
  };
  return rival.txn.transaction(body, { ...modeOf(random, mixOf(random)).options, ...PATIENCE });
}

async function count(round: Round): Promise<unknown> {
  const options = { ...TIMEOUT, ...readerOf(round.random) };
  return await compare(round, await round.rival.txn.snapshot(undefined, options));
}

async function countInTransaction(round: Round): Promise<unknown> {
  const t = await round.rival.txn.begin(TIMEOUT);
  await t.put(anyKey(round), "own");
  await t.delete(anyKey(round));
  return await compare(round, t).finally(() => t.rollback());
}

async function compare(round: Round, reader: Parameters<typeof countKeys>[0]): Promise<void> {
  const { context, prefix, random } = round;
  const options = {
    prefix,
    limit: pick(random, [undefined, undefined, 1, 3, 7]),
    reverse: pick(random, [false, false, true]),
    pageSize: pick(random, [1, 256]),
    ...TIMEOUT,
  };
  const counted = await countKeys(reader, options);
  let scanned = 0;
  for await (const _ of reader.scan({ ...options, pageSize: 256 })) scanned += 1;
  const problem = `counts ${counted} keys of ${prefix}, but a scan finds ${scanned}`;
  expect(context, "committed reads", counted === scanned, problem);
}
