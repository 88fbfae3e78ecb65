/** Generated subscriptions to the change feed, and fixed ones that a store refuses. */
import { type Case, fixedCase, labelled, type Step, store, UNKNOWN_ID } from "../steps.ts";
import type { Dice } from "./dice.ts";
import { transaction, transactions } from "./history.ts";
import { written } from "./requests.ts";

const PART = "change feed";
const BEFORE = 4;
const AFTER = 4;
/** Each case ends with a write of this key, after which no more rows can come. */
const LAST_KEY = "@y";

export function feedCase(dice: Dice): Case {
  const open = dice.chance(0.4) ? transaction(dice, BEFORE, "open", ["@c"]) : [];
  const startVersion = `t${2 * BEFORE}`;
  const end = dice.chance(0.7)
    ? store("KvCommit", { keys: ["@c"], startVersion, commitVersion: `t${2 * BEFORE + 1}` })
    : store("KvBatchRollback", { keys: ["@c"], startVersion });
  const request = {
    startKey: dice.pick(["@", "@", "@b"]),
    endKey: "@z",
    checkpointTs: `t${dice.between(0, 2 * BEFORE)}`,
    filterLoop: dice.flag(0.3),
  };
  const steps: Step[] = [
    ...transactions(dice, 0, BEFORE),
    ...open,
    { kind: "subscribe", request },
    ...(open.length > 0 ? [end] : []),
    ...transactions(dice, BEFORE + 1, AFTER),
    ...written(LAST_KEY, 2 * (BEFORE + 1 + AFTER)).map((step) => labelled("of the last key", step)),
    { kind: "events", untilKey: LAST_KEY },
  ];
  return { part: PART, keyHead: "e", pastTimestamps: 0, isGenerated: true, script: steps.values() };
}

export function feedEdges(): Case {
  const range = { startKey: "@", endKey: "@z", checkpointTs: "t0" };
  const subscribe = (label: string, more: object): Step => ({
    label,
    kind: "subscribe",
    request: { ...range, ...more },
  });
  return fixedCase(PART, [
    ...written("@a", 0),
    subscribe("to an unknown region", { regionId: UNKNOWN_ID }),
    subscribe("with a newer epoch", { regionEpoch: { version: 99, confVer: 1 } }),
    subscribe("of another cluster", { header: { clusterId: 5, ticdcVersion: "8.5.0" } }),
    subscribe("to raw keys", { kvApi: "RawKV" }),
    subscribe("with the API TxnKV", { kvApi: "TxnKV" }),
    subscribe("from the latest commit", { checkpointTs: "t1" }),
    store("KvBatchRollback", { keys: ["@c"], startVersion: "t2" }),
    ...written("@b", 3),
    { label: "up to a resolved timestamp", kind: "events", untilResolved: "t5" },
    labelled("under a feed", store("SplitRegion", { splitKeys: ["@m", "@x"] })),
    { label: "after a split", kind: "events" },
  ]);
}
