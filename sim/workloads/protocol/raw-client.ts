/** Calls every method of `RawClient` in turn, while regions split, and compares with a map. */
import { inRange, keyFromBytes } from "../../../engine/base/bytes.ts";
import type { Key } from "../../../engine/base/bytes.ts";
import { RawClient } from "../../../engine/client/raw-client.ts";
import { show } from "../../checkers/protocol/match.ts";
import { clientKeys, expectFailure, optional, readThrough } from "./client-reads.ts";
import type { Contents } from "./client-reads.ts";
import { bytesOf, joinAll } from "./round.ts";
import type { StoreRound } from "./store-round.ts";

const LONG_TTL = 1000;

export async function rawClientRound(round: StoreRound): Promise<void> {
  round.keys = clientKeys(round);
  const client = new RawClient(round.connection.cluster);
  const contents: Contents = new Map();
  const options = { columnFamily: round.oneOf(["default", "lock", "write"]), timeoutMs: 5000 };
  const put = {
    ...options,
    ttlSeconds: round.world.knobs.ttlEnabled && round.oneIn(2) ? LONG_TTL : 0,
  };
  const isTtl = (left: number): boolean => left <= put.ttlSeconds + 1 && left >= put.ttlSeconds / 2;
  for (let i = 0; i < 20; i++) {
    const key = round.oneOf(round.keys);
    const some = round.someOf(round.keys);
    const value = keyFromBytes(round.value());
    const { startKey, endKey } = round.range();
    const old = contents.get(key);
    const expected = round.oneOf([old, old, undefined, ""]);
    const swap = async (): Promise<void> => {
      const { swapped, previous } = await client.compareAndSwap(key, expected, value, put);
      round.expectIfNoLoss(
        { key, expected },
        [swapped, optional(previous)],
        [expected === old, optional(old)],
      );
    };
    const [run, changed, next] = round.oneOf<[() => Promise<void>, Key[], string?]>([
      [() => client.put(key, value, put), [key], value],
      [
        () =>
          client.batchPut(
            [[some[0]!, "replaced"], ...some.map((one) => [one, value] as const)],
            put,
          ),
        some,
        value,
      ],
      [() => client.batchPut(new Map(some.map((one) => [one, bytesOf(value)])), put), some, value],
      [swap, expected === old ? [key] : [], value],
      [() => client.delete(key, options), [key]],
      [() => client.batchDelete(some, options), some],
      [
        () => client.deleteRange(startKey, endKey, options),
        round.keys.filter((one) => inRange(one, startKey, endKey)),
      ],
    ]);
    await joinAll([run(), ...(round.oneIn(12) ? [round.split(key, true)] : [])]);
    for (const one of changed) {
      if (next === undefined) contents.delete(one);
      else contents.set(one, next);
    }
    round.expectIfNoLoss(...(await readThrough(round, client, contents, options)));
    round.expectIfNoLoss(
      { ttl: key },
      optional(await client.ttl(key, options)),
      contents.has(key) ? [isTtl] : [],
    );
  }
  for (const wrong of [{ ttl: 1 }, { ttlSeconds: -1 }, { columnFamily: 1 }]) {
    await expectFailure(
      round,
      `a put with ${show(wrong)}`,
      client.put(round.prefix, "", wrong as never),
      "misuse",
    );
  }
  round.expect(
    "a get with an unknown option",
    await client.get(round.prefix, { traceId: 1 } as never),
    undefined,
  );
}
