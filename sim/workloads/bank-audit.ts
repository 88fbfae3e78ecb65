/**
 * The last client of a run of the bank: clears away what locks are left, writes to every account,
 * reads everything, has every region commit, and finds no lock behind.
 */
import type { Transaction } from "../../engine/client/transaction.ts";
import { passed } from "../checkers/verdict.ts";
import type { World } from "../kernel/world.ts";
import { AUDITOR } from "../kernel/names.ts";
import { asyncClient } from "./async-client.ts";
import { accountKey, type Bank, look, openBank } from "./bank.ts";
import { clearLocks, untilItSucceeds, untilItWorks } from "./leftovers.ts";
import { libraryOf, PATIENCE } from "./library.ts";
import { probeRegions } from "./probes.ts";
import type { Audit } from "../liveness/phase.ts";

export function bankAudit(world: World, node: number, { ledger }: Bank): Audit {
  const name = AUDITOR;
  const client = asyncClient(world, node, name, async (ports) => {
    const library = libraryOf(world, ports);
    const { cluster, txn } = library;
    const body = async (transaction: Transaction): Promise<void> => {
      for (let account = 0; account < ledger.accounts; account++) {
        const key = accountKey(account);
        const value = await transaction.get(key, PATIENCE);
        if (value !== undefined) await transaction.put(key, value);
      }
    };
    audit.doing = "opens the bank";
    await openBank(world, ports, txn, ledger);
    await clearLocks(world, ports, cluster, audit);
    audit.doing = "writes to every account";
    await untilItSucceeds(ports, () => txn.transaction(body));
    audit.doing = "reads every entry";
    await untilItWorks(ports, async () => {
      const how = { whole: true, from: {}, at: undefined };
      return (await look(world, txn, ledger, name, how)) !== undefined;
    });
    await probeRegions(world, ports, library, audit);
    await clearLocks(world, ports, cluster, audit);
    passed(world, "leftover locks");
    audit.done = true;
  });
  const audit: Audit = { client, doing: "starts", done: false, seen: new Map() };
  return audit;
}
