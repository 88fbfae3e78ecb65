/** The bank on Rutile by its client: its accounts, transfers and gets. */
import type { Snapshot, Transaction, TransactionOptions, TxnClient } from "../../client/index.ts";
import { accountKey, OPENING_BALANCE } from "./accounts.ts";
import type { Draw, Pair } from "./accounts.ts";
import type { Caller, Load } from "./load.ts";

const ACCOUNTS_A_TRANSACTION = 1000;
/** Transactions that fill the bank side by side. */
const FILLERS = 4;
const GETS_PER_SNAPSHOT = 100;

const balanceOf = (value: Uint8Array): number => Number(new TextDecoder().decode(value));

/** Writes every account. */
export async function fillRutile(client: TxnClient, accounts: number): Promise<void> {
  let next = 0;
  const fill = async (): Promise<void> => {
    while (next < accounts) {
      const from = next;
      next += ACCOUNTS_A_TRANSACTION;
      await client.transaction(async (t) => {
        for (let i = from; i < Math.min(from + ACCOUNTS_A_TRANSACTION, accounts); i++) {
          await t.put(accountKey(i), String(OPENING_BALANCE));
        }
      });
    }
  };
  await Promise.all(Array.from({ length: FILLERS }, fill));
  await client.transaction((t) => Promise.all(RULES.map((rule) => t.put(rule, "allowed"))));
}

/** All money that there is. */
export async function totalOfRutile(client: TxnClient): Promise<number> {
  let total = 0;
  const snapshot = await client.snapshot();
  for await (const { value } of snapshot.scan({ start: "account/", end: "account0" })) {
    total += balanceOf(value);
  }
  return total;
}

async function move(t: Transaction, [a, b]: Pair): Promise<void> {
  const [from, to] = [accountKey(a), accountKey(b)];
  const pairs = await t.batchGet([from, to]);
  const [first, second] = pairs;
  if (first === undefined || second === undefined) throw new Error("an account is missing");
  // `batchGet` returns the pairs in any order. The two keys differ only in their last digits.
  const inOrder = Buffer.compare(first.key, second.key) < 0;
  const [source, target] = inOrder ? [first, second] : [second, first];
  await t.put(from, String(balanceOf(source.value) - 1));
  await t.put(to, String(balanceOf(target.value) + 1));
}

/** Keys that nobody changes, which a transfer checks first. */
const RULES = Array.from({ length: 10 }, (_, i) => `rule/${i}`);

const CHECKS: Readonly<Record<string, (t: Transaction) => Promise<unknown>>> = {
  transfer: () => Promise.resolve(),
  "get and transfer": (t) => t.get(RULES[0]!),
  "scan and transfer": async (t) => {
    let count = 0;
    for await (const _ of t.scan({ prefix: "rule/" })) count += 1;
    if (count !== RULES.length) throw new Error("a rule is missing");
  },
};

/** The labels of the loads that compare isolation levels, without the level. */
export const ISOLATION_LOADS: readonly string[] = Object.keys(CHECKS);

/** Loads of the client: transfers by kind of commit, and by isolation level, and gets. */
export interface RutileLoads {
  readonly transfers: readonly Load[];
  readonly isolation: readonly Load[];
  readonly get: Load;
}

export function rutileLoads(client: TxnClient, draw: Draw): RutileLoads {
  const load = (label: string, turnOf: () => () => Promise<number>): Load => ({
    system: "Rutile",
    label,
    caller: (): Caller => ({ turn: turnOf(), end: () => Promise.resolve() }),
  });
  const transfer = (label: string, pair: () => Pair, options: TransactionOptions): Load =>
    load(label, () => async () => {
      const accounts = pair();
      await client.transaction((t) => move(t, accounts), options);
      return 1;
    });
  const within = (): Pair => draw.within();
  return {
    get: load("get", () => {
      let count = 0;
      let snapshot: Snapshot;
      return async () => {
        if (count++ % GETS_PER_SNAPSHOT === 0) snapshot = await client.snapshot();
        const value = await snapshot.get(accountKey(draw.one()));
        if (value === undefined) throw new Error("an account is missing");
        return 1;
      };
    }),
    transfers: [
      transfer("transfer, one phase", within, {}),
      transfer("transfer, async commit", within, { onePC: false }),
      transfer("transfer, two phases", within, { onePC: false, asyncCommit: false }),
      transfer("transfer, two regions, async commit", () => draw.across(), {}),
    ],
    isolation: Object.entries(CHECKS).flatMap(([label, check]) =>
      (["snapshot", "serializable"] as const).map((isolation) =>
        load(`${label}, ${isolation}`, () => async () => {
          const accounts = within();
          await client.transaction((t) => check(t).then(() => move(t, accounts)), { isolation });
          return 1;
        }),
      ),
    ),
  };
}
