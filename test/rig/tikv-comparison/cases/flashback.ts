/** Generated flashbacks of a short history, and fixed requests that get a flashback wrong. */
import { type Case, fixedCase, labelled, type Step, store } from "../steps.ts";
import type { Dice } from "./dice.ts";
import { KEYS, transaction, transactions } from "./history.ts";
import { middleRegion, prewrite, written } from "./requests.ts";

const PART = "flashback";
const HISTORY = 5;

/** TiKV may answer a flashback a moment before its reads find the region open. */
const awaitsRegion = true;

const scanAt = (version: string): Step =>
  store("KvScan", { startKey: "@", endKey: "@z", limit: 10, version }, { awaitsRegion });

export function flashbackCase(dice: Dice): Case {
  const after = (count: number): string => `t${2 * HISTORY + 1 + count}`;
  const range = { startKey: dice.pick(["@", "@", "@b"]), endKey: dice.pick(["@z", "@z", "@d"]) };
  const prepare = { ...range, version: `t${dice.between(0, 2 * HISTORY)}`, startTs: after(1) };
  const steps = [
    ...transactions(dice, 0, HISTORY),
    ...(dice.chance(0.4) ? transaction(dice, HISTORY, "open") : []),
    store("KvPrepareFlashbackToVersion", prepare),
    ...(dice.chance(0.3) ? [store("KvPrepareFlashbackToVersion", prepare)] : []),
    store("KvGet", { key: dice.pick(KEYS), version: after(2) }),
    prewrite("@e", after(2)),
    store("KvFlashbackToVersion", { ...prepare, commitTs: after(3) }),
    scanAt(after(4)),
    scanAt(after(0)),
    store("KvScanLock", { startKey: "@", endKey: "@z", maxVersion: after(4) }),
    ...KEYS.map((key) => store("MvccGetByKey", { key })),
  ];
  return { part: PART, keyHead: "e", pastTimestamps: 0, isGenerated: true, script: steps.values() };
}

export function flashbackEdges(): Case {
  const at = "@m";
  const prepare = { startKey: "@m", endKey: "@x", version: "t1", startTs: "t4" };
  const finish = { ...prepare, commitTs: "t5" };
  const unchanged = { ...prepare, version: "t7", startTs: "t8" };
  const get = (version: string): Step => store("KvGet", { key: "@m", version }, { at });
  return fixedCase(PART, [
    ...middleRegion(),
    ...written("@m", 0, "old"),
    ...written("@m", 2, "new"),
    labelled("without its prepare", store("KvFlashbackToVersion", finish, { at })),
    store("KvPrepareFlashbackToVersion", prepare, { at }),
    labelled(
      "with the route from before a flashback",
      store("KvGet", { key: "@m", version: "t5" }, { at, keepsRoute: true }),
    ),
    labelled("during a flashback", get("t5")),
    labelled("of the past during a flashback", get("t3")),
    labelled("during a flashback", store("SplitRegion", { splitKeys: ["@n"] }, { at })),
    labelled("beside a flashback", store("KvGet", { key: "@a", version: "t5" })),
    store("KvFlashbackToVersion", finish, { at }),
    store("KvGet", { key: "@m", version: "t6" }, { at, awaitsRegion }),
    labelled("again", store("KvFlashbackToVersion", finish, { at })),
    get("t7"),
    store("KvPrepareFlashbackToVersion", unchanged, { at }),
    store("KvFlashbackToVersion", { ...unchanged, commitTs: "t9" }, { at }),
    labelled(
      "after a flashback without a change",
      store("MvccGetByKey", { key: "@m" }, { at, awaitsRegion }),
    ),
  ]);
}
