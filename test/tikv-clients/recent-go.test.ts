import { suite } from "../harness.ts";
import { checkRules } from "../rig/tikv-clients/rules.ts";
import { isRecentGo, selectedClients } from "../rig/tikv-clients/selection.ts";

const test = suite("TiKV's clients: the recent Go client");

test.withChecks("raw keys, transactions, keyspaces and permissions follow the rules", async () => {
  for (const client of await selectedClients(isRecentGo)) await checkRules(client);
});

test.run();
