/** Raw calls at the stored entries of a transaction, and transactional calls around raw keys. */
import { Key, keyAfter } from "../../../../engine/base/bytes.ts";
import { Timestamp } from "../../../../engine/base/timestamp.ts";
import { afterVersions, encodeKey, versionKey } from "../../../../engine/mvcc/keys.ts";
import { SHORT_VALUE_BYTES } from "../../../../engine/mvcc/record/fields.ts";
import { KvPair, Mutation } from "../../../../engine/protocol/gen/kvrpcpb.ts";
import type { ColumnFamily } from "../../../../engine/storage/types.ts";
import { untilItSucceeds } from "../../leftovers.ts";
import { bytesOf, joinAll } from "../round.ts";
import type { TxnRound } from "./txn-round.ts";

type Place = readonly [cf: ColumnFamily, stored: Key];

const LONG = bytesOf("t".repeat(SHORT_VALUE_BYTES + 1));
const RAW = bytesOf("raw");
const REFUSED = { error: /transactional data/ };

export async function rawNeighboursRound(round: TxnRound): Promise<void> {
  const [unused, key] = [Key(`${round.prefix}a`), Key(`${round.prefix}b`)];
  round.keys = [key];
  const startVersion = Timestamp(await round.timestamp());
  const encoded = encodeKey(key);
  const whole = { startKey: encoded, endKey: afterVersions(encoded) };
  const prewrite = { startVersion, primaryLock: key, lockTtl: 3000 };
  const mutations = [Mutation.make({ key, value: LONG })];
  // The deletion spares the prewrite, also while that is only in the log.
  await joinAll<unknown>([
    round.send(key, "KvPrewrite", { ...prewrite, mutations }),
    round.sleep(round.oneOf([0, 0.2, 1])).then(() => round.send(key, "RawDeleteRange", whole)),
  ]);
  const lookalike = versionKey(encoded, Timestamp(startVersion - 1n));
  const raw: (readonly [Key, Place])[] = [
    [key, ["default", lookalike]],
    [key, ["lock", Key(`${encoded}raw`)]],
    [unused, ["write", Key(`${encodeKey(unused)}raw`)]],
  ];
  const value: Place = ["default", versionKey(encoded, startVersion)];
  try {
    for (const [near, [cf, stored]] of raw) {
      const put = { cf, key: stored, value: RAW };
      round.expect(put, await round.send(near, "RawPut", put), {});
    }
    await attack(round, key, [value, ["lock", encoded]]);
    const commitVersion = Timestamp(await round.timestamp());
    const commit = { startVersion, commitVersion, keys: [key] };
    round.expectIfCalm(
      commit,
      await round.send(key, "KvCommit", commit),
      (reply: { error?: unknown }) => reply.error === undefined,
    );
    await attack(round, key, [value, ["write", versionKey(encoded, commitVersion)]]);
    const deletion = { startKey: key, endKey: keyAfter(key) };
    round.expect(deletion, await round.send(key, "KvDeleteRange", deletion), { error: /raw keys/ });
    const { kvs } = await round.send(key, "RawScan", { ...whole, limit: 9 });
    round.expect("the raw pairs among the versions", kvs, [{ key: lookalike, value: RAW }]);
    await readAround(round, unused, key);
    await deleteAround(round, key, whole);
    await readAround(round, unused, key);
  } finally {
    for (const [near, [cf, stored]] of raw) {
      await untilItSucceeds(round.connection.cluster.ports, () =>
        round.send(near, "RawDelete", { cf, key: stored }),
      );
    }
  }
}

/** No raw call finds or changes the entries of `key`. */
async function attack(round: TxnRound, key: Key, places: readonly Place[]): Promise<void> {
  for (const [cf, stored] of places) {
    const at = { cf, key: stored };
    round.expect(at, await round.send(key, "RawGet", at), { notFound: true });
    const range = { cf, startKey: stored, endKey: keyAfter(stored) };
    round.expect(range, (await round.send(key, "RawScan", { ...range, limit: 9 })).kvs, []);
    const method = round.oneOf(["RawPut", "RawDelete", "RawCompareAndSwap"]);
    round.expect({ method, at }, await round.send(key, method, at), REFUSED);
    round.expect(range, await round.send(key, "RawDeleteRange", range), {});
  }
}

/** A raw range deletion removes the raw keys on both sides of the long value. */
async function deleteAround(
  round: TxnRound,
  key: Key,
  range: { readonly startKey: Key; readonly endKey: Key },
): Promise<void> {
  const names = ["\0", "a", "b", "c", "\xff".repeat(7)];
  const pairs = names.map((name) => KvPair.make({ key: Key(range.startKey + name), value: LONG }));
  try {
    round.expect(pairs, await round.send(key, "RawBatchPut", { pairs }), {});
    round.expect(range, await round.send(key, "RawDeleteRange", range), {});
    const { kvs } = await round.send(key, "RawScan", { ...range, limit: 9 });
    // A put without an answer may arrive after the deletion.
    round.expectIfNoLoss("the raw pairs after their deletion", kvs, []);
  } finally {
    await untilItSucceeds(round.connection.cluster.ports, () =>
      round.send(key, "RawBatchDelete", { keys: pairs.map((pair) => pair.key) }),
    );
  }
}

/** Transactional scans pass the raw keys of `lock` and `write`. */
async function readAround(round: TxnRound, unused: Key, key: Key): Promise<void> {
  const [version, end] = [await round.timestamp(), keyAfter(key)];
  const scans = [
    { startKey: (await round.locate(key)).start > unused ? key : unused, endKey: end },
    { startKey: end, endKey: unused, reverse: true },
  ];
  for (const scan of scans) {
    // With `pageBytes`, the range may leave the region.
    const fields = { ...scan, version, limit: 9, pageBytes: 1 << 20 };
    const { pairs } = await round.send(key, "KvScan", fields);
    round.expect(
      scan,
      pairs.map((pair) => [pair.key, pair.value]),
      [[key, LONG]],
    );
  }
  const locks = { startKey: key, endKey: end, maxVersion: version };
  const { error } = await round.send(key, "KvScanLock", locks);
  round.expect(locks, error, undefined);
}
