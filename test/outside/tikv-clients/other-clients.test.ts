import { suite } from "../../harness.ts";
import { checkChangeFeed, checkRules } from "../../rig/tikv-clients/rules.ts";
import { isRecentGo, isSelected, selectedClients } from "../../rig/tikv-clients/selection.ts";

const test = suite("TiKV's clients: all but the recent Go client");

const CDC_CLIENT = "CDC client of tikv-client-java 3.2.0";

test.withChecks("raw keys, transactions and the change feed follow the rules", async () => {
  for (const client of await selectedClients((name) => !isRecentGo(name))) await checkRules(client);
  if (isSelected(CDC_CLIENT)) await checkChangeFeed(CDC_CLIENT);
});

test.run();
