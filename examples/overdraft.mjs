// A property test of a transaction invariant, on simulated clusters with faults. A customer may
// overdraw either of two accounts, but their sum must never be negative.
//
//   node examples/overdraft.mjs snapshot    finds write skew, shrinks it, and exits with 1
//   node examples/overdraft.mjs             passes, with the default isolation
import * as fc from "fast-check";
import { ClientError, codecs, subspace } from "rutile/client";
import { simulate } from "rutile/sim";
import { arbitraryScenario, shrinkFaults } from "rutile/sim/fast-check";

const isolation = process.argv[2];
const RUNS = 10;
const accounts = subspace("accounts", { key: ["integer"], value: codecs.json() });
const total = async (t) => (await accounts.get(t, [1])) + (await accounts.get(t, [2]));

async function openAccounts(t) {
  for (const account of [1, 2]) await accounts.put(t, [account], 50);
}

/**
 * The code under test. Withdrawals from different accounts write no common key, so snapshot
 * isolation lets both commit, although each has checked a total that the other one lowers.
 */
async function withdraw(t, account, amount) {
  if ((await total(t)) < amount) return;
  await accounts.put(t, [account], (await accounts.get(t, [account])) - amount);
}

/** Under faults a transaction may fail. The invariant must hold all the same. */
function mayFail(error) {
  if (!(error instanceof ClientError) || error.reason === "misuse") throw error;
}

/** Makes all withdrawals at once, each from its own machine, and then checks the invariant. */
async function run(sim, withdrawals) {
  const processes = withdrawals.map(({ account, amount }) =>
    sim.process(({ txn }) =>
      txn.transaction((t) => withdraw(t, account, amount), { isolation }).catch(mayFail),
    ),
  );
  await Promise.all(processes);
  await sim.heal();
  const left = await sim.txn.transaction(total);
  if (left < 0) throw new Error(`the accounts add up to ${left}`);
}

const anyWithdrawal = fc.record({
  account: fc.constantFrom(1, 2),
  amount: fc.constantFrom(60, 30, 90),
});
const neverOverdrawn = fc.property(
  arbitraryScenario(),
  fc.array(anyWithdrawal, { minLength: 1, maxLength: 6 }),
  async (scenario, withdrawals) => {
    const setup = ({ txn }) => txn.transaction(openAccounts);
    await simulate((sim) => run(sim, withdrawals), { ...scenario, setup });
  },
);

try {
  // Without `seed`, fast-check tries other cases each time.
  await fc.assert(neverOverdrawn, { seed: 1, numRuns: RUNS, plugins: [shrinkFaults] });
  console.log(`The invariant held in ${RUNS} simulated clusters.`);
} catch (error) {
  console.error(`${error.message}\n\n${error.cause}`);
  process.exitCode = 1;
}
