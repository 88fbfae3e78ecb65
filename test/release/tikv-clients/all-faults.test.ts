import { suite } from "../../harness.ts";
import { checkUnderFaults } from "../../rig/tikv-clients/chaos/all-faults.ts";
import { selectedClients } from "../../rig/tikv-clients/selection.ts";

const test = suite("TiKV's clients: every kind of fault");

test.withChecks("no client loses an acknowledged write, except by a listed defect", async () => {
  const clients = await selectedClients();
  const plan = { clients, faults: process.env["TEST_FAULTS"] ?? "all", isShort: false };
  await Promise.all([checkUnderFaults("raw", plan), checkUnderFaults("transactions", plan)]);
});

test.run();
