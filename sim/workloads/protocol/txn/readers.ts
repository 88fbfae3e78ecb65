/** Reads with every option, at timestamps next to those of the round's transactions. */
import { EMPTY_KEY, type Key } from "../../../../engine/base/bytes.ts";
import { MAX_TIMESTAMP } from "../../../../engine/base/timestamp.ts";
import { REPEATABLE } from "../../../../client/core/routing/cluster.ts";
import { IsolationLevel, type ScanResponse } from "../../../../engine/protocol/gen/kvrpcpb.ts";
import { shuffled } from "../../../base/random.ts";
import type { Fields } from "../store-round.ts";
import { resolveErrors } from "./resolver.ts";
import type { TxnRound } from "./txn-round.ts";

export async function readSnapshot(round: TxnRound, at?: bigint): Promise<void> {
  const version = at ?? (round.oneIn(8) ? MAX_TIMESTAMP : round.nearTimestamp());
  const someTxns = (): bigint[] =>
    round.oneIn(6) ? round.txns.filter(() => round.oneIn(2)).map((txn) => txn.startTs) : [];
  const isolationLevel = round.oneIn(4)
    ? round.oneOf([IsolationLevel.RC, IsolationLevel.RCCheckTS])
    : IsolationLevel.SI;
  const context = { isolationLevel, resolvedLocks: someTxns(), committedLocks: someTxns() };
  const readFrom = round.oneIn(3)
    ? ({ replica: "follower", labels: undefined, stale: round.oneIn(4) } as const)
    : undefined;
  const options = { ...REPEATABLE, readFrom };
  const point = { version, context, needCommitTs: round.oneIn(3) };
  const key = round.oneOf(round.keys);
  const batchGet = (some: readonly Key[]): Promise<readonly Partial<ScanResponse>[]> =>
    round.sendByRegion(some, "KvBatchGet", (keys) => ({ ...point, keys }), options);
  const scan = (keys: readonly Key[]): Promise<ScanResponse[]> =>
    round.sendByRegion(keys, "KvScan", () => ({ ...scanFields(round), version, context }), options);
  const responses: readonly Partial<ScanResponse>[] = await round.oneOf([
    () => round.sendByRegion([key], "KvGet", () => ({ ...point, key }), options),
    () => batchGet(shuffled(round.random, round.someOf(round.keys))),
    () => scan([key]),
    () => scan(round.keys),
  ])();
  const errors = responses.flatMap(({ error, pairs = [] }) => [
    error,
    ...pairs.map((pair) => pair.error),
  ]);
  if (at === undefined && round.oneIn(2)) await resolveErrors(round, errors);
}

function scanFields(round: TxnRound): Fields<"KvScan"> {
  const { startKey, endKey } = round.range();
  const count = round.keys.length;
  return {
    ...(round.oneIn(2)
      ? { reverse: true, startKey: endKey, endKey: startKey }
      : { startKey, endKey: round.oneIn(6) ? EMPTY_KEY : endKey }),
    limit: round.oneOf([0, 1, 2, count - 1, count, 1000, 1000]),
    keyOnly: round.oneIn(4),
    sampleStep: round.oneOf([0, 0, 0, 1, 2, 3]),
    pageBytes: round.oneOf([0, 0, 0, 1, 400]),
  };
}

export async function scanSomeLocks(round: TxnRound): Promise<void> {
  const fields = {
    ...round.range(),
    maxVersion: round.nearTimestamp(),
    limit: round.oneOf([0, 1, 2, 100]),
  };
  await round.send(round.oneOf(round.keys), "KvScanLock", fields);
}
