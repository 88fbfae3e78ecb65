/** Generated cases of raw calls on a few keys. */
import { type Case, type Setting, type Step, store } from "../steps.ts";
import type { Dice } from "./dice.ts";

const STEPS = 30;
const KEYS = ["@a", "@a\0", "@b", "@c", "@d\xff"];
const BOUNDS = ["@", ...KEYS, "@z"];

export function rawCase(
  dice: Dice,
  hasTtl: boolean,
  more: Pick<Setting, "part"> & Partial<Setting>,
): Case {
  const cf = hasTtl ? undefined : dice.maybe(0.3, "default");
  // TiKV orders a swap only with the writes that say so.
  const forCas = dice.flag(0.3);
  const script = Array.from({ length: STEPS }, () => rawStep(dice, hasTtl, cf, forCas)).values();
  return { keyHead: "e", pastTimestamps: 0, isGenerated: true, ...more, script };
}

function rawStep(
  dice: Dice,
  hasTtl: boolean,
  cf: string | undefined,
  forCas: true | undefined,
): Step {
  const value = (): string => dice.pick(["x", "y", "", "z…300"]);
  const ttl = (): number | undefined => (hasTtl ? dice.pick([0, 1000, 5000]) : undefined);
  const key = dice.pick(KEYS);
  const keys = Array.from({ length: dice.between(1, 4) }, () => dice.pick(KEYS));
  const range = (reverse?: true): { startKey: string; endKey: string } => {
    const [low, high] = dice.shuffled(BOUNDS).slice(0, 2).sort() as [string, string];
    return reverse ? { startKey: high, endKey: low } : { startKey: low, endKey: high };
  };
  const ranges = (reverse?: true): ReturnType<typeof range>[] =>
    Array.from({ length: dice.between(1, 2) }, () => range(reverse));
  const reverse = dice.flag(0.4);
  const [limit, keyOnly] = [dice.pick([1, 2, 10]), dice.flag(0.2)];
  const ttls = dice.pick([
    {},
    { ttl: ttl() },
    { ttls: [ttl()!] },
    { ttls: keys.map(() => ttl()!) },
  ]);
  const put = store("RawPut", { cf, key, value: value(), ttl: ttl(), forCas });
  const pairs = keys.map((one) => ({ key: one, value: value() }));
  const batchPut = store("RawBatchPut", { cf, pairs, forCas, ...(hasTtl && ttls) });
  const expected = dice.chance(0.4) ? { previousNotExist: true } : { previousValue: value() };
  return dice.pick([
    put,
    put,
    batchPut,
    batchPut,
    store("RawGet", { cf, key }),
    store("RawBatchGet", { cf, keys }),
    store("RawDelete", { cf, key, forCas }),
    store("RawBatchDelete", { cf, keys: keys.slice(0, 2), forCas }),
    store("RawCompareAndSwap", { cf, key, value: value(), ttl: ttl(), ...expected }),
    store("RawScan", { cf, ...range(reverse), reverse, limit, keyOnly }),
    store("RawBatchScan", { cf, ranges: ranges(reverse), reverse, eachLimit: limit, keyOnly }),
    store("RawDeleteRange", { cf, ...range() }),
    store("RawChecksum", { ranges: ranges() }),
    ...(hasTtl ? [store("RawGetKeyTTL", { key }), store("RawGetKeyTTL", { key })] : []),
  ]);
}
