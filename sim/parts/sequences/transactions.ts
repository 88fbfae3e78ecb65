/** Stories of many locks, many deletes, a large range deletion and a commit that falls back. */
import { Key, keyFromBytes, prefixEnd } from "../../../engine/base/bytes.ts";
import type { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { Mutation, Op } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { below } from "../../base/random.ts";
import { commit, send, valuesOf } from "../../workloads/calls.ts";
import { libraryOf } from "../../workloads/library.ts";
import { bytesOf } from "../../workloads/protocol/round.ts";
import type { Story } from "../transactions/story.ts";
import { prefixOf, textOf } from "./lost-answers.ts";

export const clientOf = ({ world, connection }: Story): TxnClient =>
  libraryOf(world, connection.ports).txn;

export const keysOf = (story: Story, count: number, length: number = 0): Key[] =>
  Array.from({ length: count }, (_, i) => Key(`${prefixOf(story)}${100 + i}`.padEnd(length, "-")));

/** The numbers of the keys that have a value. */
async function liveKeys(story: Story, txn: TxnClient): Promise<string> {
  const values = await valuesOf(txn.scan({ prefix: prefixOf(story) }), prefixOf(story).length);
  return [...values.keys()].map((key) => key.slice(0, 3)).join();
}

const setAll = (txn: TxnClient, keys: readonly Key[], value: string | undefined): Promise<void> =>
  commit(txn, new Map(keys.map((key) => [key, value])));

const putsOf = (keys: readonly Key[]): Mutation[] =>
  keys.map((key) => Mutation.make({ op: Op.Put, key, value: bytesOf("v") }));

/** The commit of many flushed locks leaves those of another transaction among them. */
async function manyLocks(story: Story): Promise<void> {
  const all = keysOf(story, 40);
  const few = story.someOf(all, 3);
  const commits: (() => Promise<unknown>)[] = [];
  for (const keys of [all.filter((key) => !few.includes(key)), few]) {
    const [primaryLock, startVersion] = [keys[0]!, await story.timestamp()];
    const fields = { mutations: putsOf(keys), primaryLock, startVersion, lockTtl: 60_000 };
    await story.send(primaryLock, "KvPrewrite", fields);
    commits.push(async () => {
      const commitVersion = await story.timestamp();
      await story.send(primaryLock, "KvCommit", { keys, startVersion, commitVersion });
    });
  }
  const txn = clientOf(story);
  await txn.put(`flush${story.id}`, new Uint8Array(story.world.knobs.memtableBytes));
  await story.sleep(300);
  for (const finish of commits) await finish();
  const expected = all.map((key) => key.slice(-3)).join();
  story.expect("the keys of two transactions", await liveKeys(story, txn), expected);
}

/** A key is written ahead of a scan that passes many deletes. */
async function writeAheadOfScan(story: Story): Promise<void> {
  const [txn, keys] = [clientOf(story), keysOf(story, 150)];
  await setAll(txn, keys, undefined);
  await story.sleep(50);
  const reverse = story.oneIn(2);
  const key = keys.at(reverse ? 1 : -2)!;
  const [reader, writer] = [await txn.begin(), await txn.begin()];
  await writer.put(key, "v");
  await Promise.all([valuesOf(reader.scan({ prefix: prefixOf(story), reverse })), writer.commit()]);
  await reader.rollback();
  story.expect("the keys after a scan", await liveKeys(story, txn), key.slice(-3));
}

/** The deletion takes several entries. Its repetition must also delete what was written since. */
async function repeatedRangeDeletion(story: Story): Promise<void> {
  const [txn, keys] = [clientOf(story), keysOf(story, 60, 2000)];
  const range = { startKey: prefixOf(story), endKey: prefixEnd(prefixOf(story)) };
  for (const written of [keys, story.someOf(keys, 2)]) {
    await setAll(txn, written, "v");
    await story.sleep(50);
    await send(story.connection.cluster, prefixOf(story), "KvDeleteRange", range);
  }
  story.expect("the keys after a range deletion", await liveKeys(story, txn), "");
}

/**
 * The client of an asynchronous commit has died. One secondary has fallen back to two phases, so
 * the transaction has not committed.
 */
async function abandonedFallback(story: Story): Promise<void> {
  const keys = keysOf(story, 3);
  const [primaryLock, startVersion] = [keys[0]!, await story.timestamp()];
  const fallen = 1 + below(story.random, 2);
  for (const [i, key] of keys.entries()) {
    const common = { mutations: putsOf([key]), primaryLock, startVersion, lockTtl: 1 };
    const secondaries = i === 0 ? keys.slice(1) : [];
    await story.send(key, "KvPrewrite", { ...common, secondaries, useAsyncCommit: i !== fallen });
  }
  await story.sleep(5);
  story.expect("the keys of a fallback", await liveKeys(story, clientOf(story)), "");
}

/** The writes of a scan's loop do not show in its later pages. */
async function writesInScan(story: Story): Promise<void> {
  const [txn, keys] = [clientOf(story), keysOf(story, 6)];
  await setAll(txn, keys, "old");
  await txn.transaction(async (t) => {
    const how = { prefix: prefixOf(story), reverse: story.oneIn(2), pageSize: story.oneOf([1, 2]) };
    for await (const { key, value } of t.scan(how)) {
      story.expect(`${keyFromBytes(key)} in a scan whose loop writes`, textOf(value), "old");
      await t.put(story.oneOf(keys), "new");
    }
  });
}

export const TRANSACTIONS: readonly ((story: Story) => Promise<void>)[] = [
  manyLocks,
  writeAheadOfScan,
  repeatedRangeDeletion,
  abandonedFallback,
  writesInScan,
];
