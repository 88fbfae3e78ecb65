/** Payments debit an account, and a relay sends them from an outbox to a bank. */
import assert from "node:assert/strict";
import * as fc from "fast-check";
import { codecs, subspace, type TxnClient } from "../../../client/index.ts";
import { arbitraryScenario } from "../../../proptest/arbitrary.ts";
import { simulate, type SimulatedProcess } from "../../../proptest/index.ts";
import { type Application, application, finish, list, mayFail, retry } from "./application.ts";

const BUGS = [
  {
    id: "retry-debits-again",
    description: "A retry does not check whether an attempt with an unknown outcome has committed.",
    source: "https://github.com/killbill/killbill/pull/643",
  },
  {
    id: "outbox-after-commit",
    description: "The outbox entry is written in a second transaction.",
    source: "https://github.com/proteanhq/tessera/issues/28",
  },
  {
    id: "removed-before-sent",
    description: "The relay removes an entry from the outbox before it calls the bank.",
    source: "https://github.com/dennisonbertram/rakazo/issues/4",
  },
  {
    id: "sent-without-key",
    description: "The relay sends no idempotency key, so an entry that stays is paid twice.",
    source: "https://github.com/JiRaska/open-bank-oss/pull/4275",
  },
] as const;
type BugId = (typeof BUGS)[number]["id"] | undefined;

const debited = subspace("debited", { key: ["string"], value: codecs.json<number>() });
const ledger = subspace("ledger", { key: ["string"], value: codecs.json<number>() });
const outbox = subspace("outbox", { key: ["string"], value: codecs.json<number>() });

/** An external service, which survives the crashes of its callers. */
class Bank {
  readonly paid = new Map<string, number>();
  private readonly keys = new Set<string>();

  async transfer(
    { sleep, below }: SimulatedProcess,
    id: string,
    amount: number,
    key?: string,
  ): Promise<void> {
    await sleep(10 + below(40));
    if (key === undefined || !this.keys.has(key))
      this.paid.set(id, (this.paid.get(id) ?? 0) + amount);
    if (key !== undefined) this.keys.add(key);
    await sleep(10 + below(40));
  }
}

async function pay(txn: TxnClient, id: string, amount: number, bug: BugId): Promise<void> {
  await txn.transaction(async (t) => {
    if (bug !== "retry-debits-again" && (await ledger.has(t, [id]))) return;
    await debited.put(t, ["shop"], ((await debited.get(t, ["shop"])) ?? 0) + amount);
    await ledger.put(t, [id], amount);
    if (bug !== "outbox-after-commit") await outbox.put(t, [id], amount);
  });
  if (bug === "outbox-after-commit") await outbox.put(txn, [id], amount);
}

async function relay(p: SimulatedProcess, bank: Bank, bug: BugId): Promise<void> {
  for (const { key, value } of await list(outbox.scan(p.txn))) {
    if (bug === "removed-before-sent") await outbox.delete(p.txn, key);
    await bank.transfer(p, key[0], value, bug === "sent-without-key" ? undefined : key[0]);
    if (bug !== "removed-before-sent") await outbox.delete(p.txn, key);
  }
}

async function check(txn: TxnClient, bank: Bank, accepted: readonly string[]): Promise<void> {
  const snapshot = await txn.snapshot();
  let total = 0;
  for (const { key, value } of await list(ledger.scan(snapshot))) {
    total += value;
    const amount = bank.paid.get(key[0]) ?? (await outbox.get(snapshot, key));
    assert.equal(amount, value, `${key[0]} is neither paid once nor in the outbox`);
  }
  assert.equal(
    (await debited.get(snapshot, ["shop"])) ?? 0,
    total,
    "the account differs from the ledger",
  );
  for (const id of [...accepted, ...bank.paid.keys()])
    assert.ok(await ledger.has(snapshot, [id]), `${id} is not in the ledger`);
}

const anyPayer = fc.array(fc.integer({ min: 1, max: 100 }), { minLength: 1, maxLength: 8 });

export const payments: Application = application("payments", BUGS, (bug) =>
  fc.property(
    arbitraryScenario(),
    fc.array(anyPayer, { minLength: 1, maxLength: 3 }),
    async (world, payers) => {
      await simulate(async (sim) => {
        const bank = new Bank();
        const accepted: string[] = [];
        const shop = { isOpen: true };
        const poll = async (p: SimulatedProcess): Promise<void> => {
          while (shop.isOpen) {
            await relay(p, bank, bug).catch(mayFail);
            await p.sleep(500);
          }
        };
        const payer = async (p: SimulatedProcess, amounts: readonly number[]): Promise<void> => {
          for (const [i, amount] of amounts.entries()) {
            const id = `${p.name}/${i}`;
            await retry(p, () => pay(p.txn, id, amount, bug));
            accepted.push(id);
            await p.sleep(p.below(500));
          }
        };
        const polling = sim.process(poll, { restart: true });
        await finish(
          sim,
          payers.map((amounts) => sim.process((p) => payer(p, amounts))),
        );
        shop.isOpen = false;
        await polling;
        await retry(sim, () => relay(sim, bank, bug));
        await retry(sim, () => check(sim.txn, bank, accepted));
      }, world);
    },
  ),
);
