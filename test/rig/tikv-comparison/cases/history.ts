/** Generated writes on a few keys, for the cases that observe or undo a history. */
import { type Step, store } from "../steps.ts";
import type { Dice } from "./dice.ts";
import { lock, LONG_TTL_MS } from "./requests.ts";

export const KEYS: readonly string[] = ["@a", "@b", "@c", "@d"];

type Ending = "commit" | "rollback" | "one phase" | "open";

/** The transaction with this number uses the timestamps `2 * number` and `2 * number + 1`. */
export function transaction(
  dice: Dice,
  number: number,
  ending: Ending,
  keys: readonly string[] = dice.some(KEYS),
): Step[] {
  const [startVersion, commitVersion] = [`t${2 * number}`, `t${2 * number + 1}`];
  const isPessimistic = dice.chance(0.3);
  const mutations = keys.map((key) => {
    const op = dice.pick(["Put", "Put", "Put", "Del", "Lock"]);
    return {
      op,
      key,
      value: op === "Put" ? dice.pick([`v${number}`, `v${number}…300`, ""]) : undefined,
    };
  });
  const prewrite = store("KvPrewrite", {
    context: dice.maybe(0.2, { txnSource: 1 }),
    mutations,
    primaryLock: keys[0],
    startVersion,
    lockTtl: LONG_TTL_MS,
    ...(isPessimistic && {
      forUpdateTs: startVersion,
      pessimisticActions: keys.map(() => "DO_PESSIMISTIC_CHECK"),
    }),
    ...(ending === "one phase" && { tryOnePc: true, minCommitTs: `${commitVersion}+1` }),
  });
  const locks = isPessimistic
    ? keys.map((key) => lock(key, startVersion, { primaryLock: keys[0] }))
    : [];
  const ends = {
    commit: [store("KvCommit", { keys, startVersion, commitVersion })],
    rollback: [store("KvBatchRollback", { keys, startVersion })],
    "one phase": [],
    open: [],
  };
  return [...locks, prewrite, ...ends[ending]];
}

export const transactions = (dice: Dice, first: number, count: number): Step[] =>
  Array.from({ length: count }, (_, i) =>
    transaction(
      dice,
      first + i,
      dice.pick(["commit", "commit", "commit", "rollback", "one phase"]),
    ),
  ).flat();
