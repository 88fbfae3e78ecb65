/**
 * Writes what the change feed finds hard: long and empty values, rewritten and abandoned locks,
 * rollbacks whose record would lie in a commit, and range deletions.
 */
import { Key, keyAfter, keyToBytes } from "../../../engine/base/bytes.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import { watchedKeyspace } from "../../cluster/keyspaces.ts";
import type { Client } from "../../kernel/world.ts";
import { below, chance, pick, type Random } from "../../base/random.ts";
import { asynchronous } from "../async-client.ts";
import { FEED_PREFIX } from "../../checkers/feed.ts";
import { attempt, send } from "../calls.ts";
import type { ClientContext } from "../definition.ts";
import { type Library, libraryOf, mixOf, modeOf, TIMEOUT } from "../library.ts";

export const WRITTEN_PREFIX: string = `${FEED_PREFIX}/`;
/** Only abandoned locks lie here, so that a range deletion removes no acknowledged write. */
export const DELETED_PREFIX: string = `${FEED_PREFIX}-deleted/`;

const KEYS = 6;
const THINK_US = 120_000;
/**
 * With one store, only a restart changes a leader. It applies a commit again only if that was the
 * last entry of its region, and has been resolved only if some time has passed.
 */
const ONE_STORE_THINK_US = 2_000_000;
const LOCK_TTL_MS = 500;

type Operation = (library: Library, random: Random, tag: string) => Promise<void>;

export const feedWriter: (context: ClientContext) => Client = asynchronous(
  async ({ world, name }, ports, operate) => {
    const library = libraryOf(world, ports, watchedKeyspace(world).name);
    const thinkUs = world.stores.length === 1 ? ONE_STORE_THINK_US : THINK_US;
    await operate(thinkUs, async (random, number) => {
      const [kind, run] = pick(random, number % 8 === 7 ? RARE : USUAL);
      await attempt({ world, name }, `feed: ${kind}`, run(library, random, `${number}`), "unknown");
    });
  },
);

const keyOf = (random: Random): Key => Key(`${WRITTEN_PREFIX}${below(random, KEYS)}`);
const longValue = (tag: string): Uint8Array => keyToBytes(Key(tag.padEnd(300, ".")));

const write: Operation = async ({ txn }, random, tag) => {
  const { options } = modeOf(random, mixOf(random));
  const transaction = await txn.begin({ ...options, lockTtlMs: LOCK_TTL_MS, ...TIMEOUT });
  try {
    for (let i = below(random, 3); i >= 0; i--) {
      const value = pick(random, [undefined, "", tag, longValue(tag)]);
      if (value === undefined) await transaction.delete(keyOf(random));
      else await transaction.put(keyOf(random), value);
    }
    await transaction.commit(TIMEOUT);
  } finally {
    await transaction.rollback();
  }
};

/** False if the key is not locked. */
async function prewrite(
  { cluster }: Library,
  key: Key,
  primaryLock: Key,
  startVersion: bigint,
  tag: string,
): Promise<boolean> {
  const mutations = [kv.Mutation.make({ op: kv.Op.Put, key, value: longValue(tag) })];
  const fields = { mutations, primaryLock, startVersion, lockTtl: LOCK_TTL_MS };
  return (await send(cluster, key, "KvPrewrite", fields)).errors.length === 0;
}

/** The heartbeat writes the lock again, without its long value. */
const rewriteLock: Operation = async (library, random, tag) => {
  const key = keyOf(random);
  const startVersion = await library.txn.timestamp(TIMEOUT);
  if (!(await prewrite(library, key, key, startVersion, tag))) return;
  const beat = { primaryLock: key, startVersion, adviseLockTtl: 2 * LOCK_TTL_MS };
  await send(library.cluster, key, "KvTxnHeartBeat", beat);
  const commitVersion = await library.txn.timestamp(TIMEOUT);
  await send(library.cluster, key, "KvCommit", { keys: [key], startVersion, commitVersion });
};

/**
 * A primary's rollback sets a flag in the commit at its start timestamp. A secondary's leaves
 * nothing.
 */
const overlapRollback: Operation = async (library, random, tag) => {
  const key = keyOf(random);
  const earlier = await library.txn.begin({ asyncCommit: false, onePC: false, ...TIMEOUT });
  await earlier.put(key, tag);
  const startVersion = await earlier.commit(TIMEOUT);
  const primary = chance(random, 500_000) ? key : Key(`${key}/primary`);
  if (startVersion === undefined || !(await prewrite(library, key, primary, startVersion, tag)))
    return;
  await send(library.cluster, key, "KvBatchRollback", { keys: [key], startVersion });
};

export async function abandonLock(library: Library, prefix: string, tag: string): Promise<void> {
  const key = Key(`${prefix}abandoned/${tag}`);
  await prewrite(library, key, key, await library.txn.timestamp(TIMEOUT), tag);
}

const deleteRange: Operation = async (library, _, tag) => {
  await abandonLock(library, DELETED_PREFIX, tag);
  const startKey = Key(`${DELETED_PREFIX}abandoned/${tag}`);
  await send(library.cluster, startKey, "KvDeleteRange", { startKey, endKey: keyAfter(startKey) });
};

const USUAL: readonly (readonly [string, Operation])[] = [
  ["write", write],
  ["write", write],
  ["rewrite a lock", rewriteLock],
  ["overlapped rollback", overlapRollback],
];

const RARE: readonly (readonly [string, Operation])[] = [
  ["write", write],
  ["abandon a lock", (library, _, tag) => abandonLock(library, WRITTEN_PREFIX, tag)],
  ["delete a range", deleteRange],
];
