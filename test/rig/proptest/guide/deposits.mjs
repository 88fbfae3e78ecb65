import { defineScenario } from "rutile/sim";

const read = async (t) => Number(new TextDecoder().decode(await t.get("balance")));
const addOne = async (t) => t.put("balance", `${(await read(t)) + 1}`);
// The bug: it retries after any error, although the commit may have succeeded.
const deposit = (txn) => txn.transaction(addOne, { timeoutMs: 1000 }).catch(() => deposit(txn));

export default defineScenario({
  duration: "10s",
  faults: [
    { type: "crash", target: "leader", at: "8s", for: "1s" },
    { type: "partition", target: "client", every: "2s", for: "1s", probability: 0.3 },
    "late-messages",
  ],
  state: () => ({ deposits: 0 }),
  workload: {
    operations: {
      async deposit({ txn, state }) {
        await deposit(txn);
        state.deposits += 1;
      },
    },
  },
  invariants: {
    async "each deposit counts once"({ txn, state }) {
      const balance = await txn.transaction(read);
      if (balance !== state.deposits) throw new Error(`${balance} after ${state.deposits}`);
    },
  },
});
