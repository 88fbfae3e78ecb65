import { suite } from "../harness.ts";
import { checkUnderFaults } from "../rig/tikv-clients/chaos/all-faults.ts";
import { isRecentGo, selectedClients } from "../rig/tikv-clients/selection.ts";

const test = suite("TiKV's clients: faults of calls and regions");

test.withChecks(
  "the transactions of the recent Go client and of Python's lose nothing",
  async () => {
    const clients = await selectedClients((name) => isRecentGo(name) || name.includes("Python"));
    const faults = "call-failures,interleavings,rollbacks,regions";
    await checkUnderFaults("transactions", { clients, faults, isShort: true });
  },
);

test.run();
