// A property test that finds bugs in the handling of crashes and lost answers. A payment debits an
// account and adds an entry to an outbox, and a relay sends the entries to a bank.
//
//   node examples/payments.mjs        passes
//   node examples/payments.mjs BUG    finds one of the bugs below, explains it, and exits with 1
import assert from "node:assert/strict";
import * as fc from "fast-check";
import { ClientError, codecs, subspace } from "rutile/client";
import { simulate } from "rutile/sim";
import { arbitraryScenario, shrinkFaults } from "rutile/sim/fast-check";

const BUGS = ["retry-debits-again", "outbox-after-commit", "removed-before-sent"];
const bug = process.argv[2];
if (bug !== undefined && !BUGS.includes(bug)) {
  console.error(`The bug must be one of: ${BUGS.join(", ")}`);
  process.exit(2);
}

const [debited, ledger, outbox] = ["debited", "ledger", "outbox"].map((name) =>
  subspace(name, { key: ["string"], value: codecs.json() }),
);

async function pay(txn, id, amount) {
  await txn.transaction(async (t) => {
    // An earlier attempt may have committed, although its caller got an error.
    if (bug !== "retry-debits-again" && (await ledger.has(t, [id]))) return;
    await debited.put(t, ["shop"], ((await debited.get(t, ["shop"])) ?? 0) + amount);
    await ledger.put(t, [id], amount);
    if (bug !== "outbox-after-commit") await outbox.put(t, [id], amount);
  });
  if (bug === "outbox-after-commit") await outbox.put(txn, [id], amount);
}

/** The bank is a map by the payment's id, so it ignores a payment that is sent again. */
async function relay(txn, bank) {
  for await (const { key, value } of outbox.scan(txn)) {
    if (bug === "removed-before-sent") await outbox.delete(txn, key);
    bank.set(key[0], value);
    if (bug !== "removed-before-sent") await outbox.delete(txn, key);
  }
}

/** Under faults any call may fail. */
async function tryTwice(call) {
  for (let attempt = 1; attempt <= 2; attempt++) {
    try {
      await call();
      return;
    } catch (error) {
      if (!(error instanceof ClientError) || error.reason === "misuse") throw error;
    }
  }
}

/** The simulator checks this at every commit. */
async function invariant(snapshot) {
  let total = 0;
  for await (const { value } of ledger.scan(snapshot)) total += value;
  const account = (await debited.get(snapshot, ["shop"])) ?? 0;
  assert.ok(account === total, `${account} is debited, but the ledger adds up to ${total}`);
}

async function run(sim, amounts) {
  const bank = new Map();
  const payers = amounts.map((amount, i) =>
    sim.process(async ({ txn }) => {
      await tryTwice(() => pay(txn, `payment ${i + 1}`, amount));
      await tryTwice(() => relay(txn, bank));
    }),
  );
  await Promise.all(payers);
  await sim.heal();
  await relay(sim.txn, bank);
  for await (const { key } of ledger.scan(sim.txn))
    assert.ok(bank.has(key[0]), `${key[0]} is debited, but has not reached the bank`);
}

const paidOnce = fc.property(
  arbitraryScenario(),
  fc.array(fc.integer({ min: 1, max: 100 }), { minLength: 1, maxLength: 4 }),
  async (scenario, amounts) => {
    await simulate((sim) => run(sim, amounts), { ...scenario, invariant });
  },
);

try {
  // Without `seed`, fast-check tries other cases each time.
  await fc.assert(paidOnce, { seed: 1, plugins: [shrinkFaults] });
  console.log("Each payment was debited and sent once, in 100 runs.");
} catch (error) {
  console.error(`${error.message}\n\n${error.cause}`);
  process.exitCode = 1;
}
