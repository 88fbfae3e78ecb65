/** Concurrent raw requests with every option. Writes are repeated after a lost reply, and late. */
import { EMPTY_BYTES, EMPTY_KEY, Key, keyAfter } from "../../../engine/base/bytes.ts";
import { isEmptyRange, type KeyRange, within } from "../../../engine/base/range.ts";
import { REPEATABLE } from "../../../client/core/routing/cluster.ts";
import { KvPair } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { rawModel } from "../../checkers/protocol/raw-model.ts";
import { linearize } from "../../checkers/protocol/search.ts";
import { readClock } from "../../clock/clock.ts";
import { below, pickWeighted, shuffled } from "../../base/random.ts";
import { joinAll } from "./round.ts";
import type { Bounds, Fields, StoreMethod, StoreRound } from "./store-round.ts";

const REQUESTS_PER_CALLER = 25;

export async function rawRound(round: StoreRound): Promise<void> {
  round.keys = ["a", "a\0", "b", "c\xff"].map((suffix) => Key(round.prefix + suffix));
  const values = [EMPTY_BYTES, round.value(), round.value(), round.value()];
  const family = round.oneOf(["", "", "default", "lock", "write"]);
  // With the longer pauses, values expire during the round.
  const pauseMs = round.oneOf([1, 1, 20, 100]);
  const caller = async (): Promise<void> => {
    for (let i = 0; i < REQUESTS_PER_CALLER && !round.shouldStop; i++) {
      const cf = round.oneIn(10) ? round.oneOf(["", "write", "raft"]) : family;
      await (round.oneIn(2) ? writeRaw(round, cf, values) : readRaw(round, cf));
      await round.sleep(below(round.random, pauseMs));
    }
  };
  await joinAll([caller(), caller(), caller()]);
  await round.sendByRegion(round.keys, "RawBatchGet", (keys) => ({ keys, cf: family }));
  const executed = round.attempts.filter(({ isRejected }) => !isRejected);
  round.conclude(linearize(rawModel(round.keys, round.world.knobs.ttlEnabled), executed), executed);
}

/** A range within the region, as clients cut it. */
function rangeIn(round: StoreRound, region: KeyRange, key: Key): Bounds {
  const { startKey, endKey } = round.range();
  const cut = within({ start: startKey, end: endKey }, region);
  return isEmptyRange(cut)
    ? { startKey: key, endKey: keyAfter(key) }
    : { startKey: cut.start, endKey: cut.end };
}

function writeRaw(round: StoreRound, cf: string, values: readonly Uint8Array[]): Promise<unknown> {
  const { world } = round;
  const key = round.oneOf(round.keys);
  const some = round.someOf(round.keys);
  const expires = (): boolean => round.oneIn(world.knobs.ttlEnabled ? 2 : 20);
  const ttl = (): bigint => (expires() ? round.oneOf([1n, 1n, 2n, 100n]) : 0n);
  const now = Math.floor(readClock(world.stores[0]!.clock, world.timeUs).wallMs / 1000);
  const pairOf = (one: Key): KvPair =>
    KvPair.make({
      key: one,
      value: round.value(),
      expiresAt: expires() && round.oneIn(3) ? now + round.oneOf([0, 1]) : 0,
    });
  const fields = { cf, key, value: round.oneOf(values), ttl: ttl(), forCas: round.oneIn(2) };
  const swap = {
    previousValue: round.oneOf(values),
    previousNotExist: round.oneIn(3),
    delete: round.oneIn(4),
  };
  const earlier = round.attempts.filter(({ call }) => /Put|Delete|Swap/.test(call.method));
  return pickWeighted<() => Promise<unknown>>(round.random, [
    [20, () => round.send(key, "RawPut", fields)],
    [20, () => round.send(key, "RawCompareAndSwap", { ...fields, ...swap })],
    [
      12,
      () =>
        round.sendByRegion(some, "RawBatchPut", (keys) => {
          const ttls = Array.from({ length: round.oneOf([0, 1, 2, keys.length]) }, ttl);
          return { ...fields, pairs: keys.map(pairOf), ttls, ttl: ttls[0] ?? 0n };
        }),
    ],
    [4, () => round.send(key, "RawDelete", fields)],
    [4, () => round.sendByRegion(some, "RawBatchDelete", (keys) => ({ ...fields, keys }))],
    [
      4,
      () =>
        round.sendByRegion([key], "RawDeleteRange", (_, region) => ({
          cf,
          ...rangeIn(round, region, key),
        })),
    ],
    [earlier.length > 0 ? 8 : 0, () => round.replay(round.oneOf(earlier))],
    [1, () => round.split(key, true)],
  ])();
}

function readRaw(round: StoreRound, cf: string): Promise<unknown> {
  const key = round.oneOf(round.keys);
  const readFrom = round.oneIn(3)
    ? ({ replica: "follower", stale: false, labels: undefined } as const)
    : undefined;
  const options = { ...REPEATABLE, readFrom };
  const limit = round.oneOf([0, 1, 2, 4, 100]);
  const scan = { cf, limit, eachLimit: limit, reverse: round.oneIn(2), keyOnly: round.oneIn(4) };
  const directed = ({ startKey, endKey }: Bounds): Bounds =>
    scan.reverse ? { startKey: endKey, endKey: startKey } : { startKey, endKey };
  const first = directed(round.range());
  const ranges = [
    round.oneIn(3) ? { ...first, endKey: EMPTY_KEY } : first,
    directed(round.range()),
  ];
  const page = { pageBytes: round.oneOf([0, 0, 1]), withExpiry: round.oneIn(2) };
  const read = <M extends StoreMethod>(
    method: M,
    fieldsOf: (region: KeyRange) => Fields<M>,
  ): Promise<unknown> =>
    round.sendByRegion([key], method, (_, region) => fieldsOf(region), options);
  return round.oneOf<() => Promise<unknown>>([
    () => read("RawGet", () => ({ cf, key })),
    () => read("RawGetKeyTTL", () => ({ cf, key })),
    () => {
      const some = shuffled(round.random, round.someOf(round.keys));
      return round.sendByRegion(some, "RawBatchGet", (keys) => ({ cf, keys }), options);
    },
    () =>
      read("RawScan", (region) => ({ ...scan, ...page, ...directed(rangeIn(round, region, key)) })),
    () => read("RawBatchScan", () => ({ ...scan, ranges })),
    () => round.send(key, "RawChecksum", { ranges: [round.range(), round.range()] }),
  ])();
}
