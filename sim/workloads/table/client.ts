/** Writes rows of a table and its index in transactions, and queries them by the coprocessor. */
import { type Key, keyToBytes } from "../../../engine/base/bytes.ts";
import type { Timestamp } from "../../../engine/base/timestamp.ts";
import type { Transaction } from "../../../engine/client/transaction.ts";
import { checkQuery } from "./checks.ts";
import { seededDraws } from "../../base/decisions/decisions.ts";
import type { Client, World } from "../../kernel/world.ts";
import { below, between, chance, pick, type Random } from "../../base/random.ts";
import { asyncClient } from "../async-client.ts";
import { countOutcome } from "../../checkers/history.ts";
import { failureOf, libraryOf, mixOf, modeOf, PATIENCE, readerOf } from "../library.ts";
import { CATEGORIES, drawQuery } from "./queries.ts";
import { runQuery } from "./run-query.ts";
import { decodeRow, encodeRow, keyOfCategory, keyOfEntry, keyOfRow, type Row } from "./schema.ts";

const IDS = 60;
const ALL_ROWS = { start: keyToBytes(keyOfRow(0)), end: keyToBytes(keyOfRow(IDS)), ...PATIENCE };

export const tableBorder = (random: Random): Key =>
  chance(random, 700_000) ? keyOfRow(below(random, IDS)) : keyOfCategory(below(random, CATEGORIES));

export function tableClient(world: World, node: number, name: string, thinkUs: number): Client {
  return asyncClient(world, node, name, async (ports, operate) => {
    const { cluster, txn } = libraryOf(world, ports);
    const mix = mixOf(seededDraws(world.decisions, `client/${name}/commits`));
    const past: Timestamp[] = [];

    const write = (random: Random): Promise<void> =>
      txn.transaction(
        async (transaction) => {
          for (let left = between(random, 1, 4); left > 0; left--)
            await changeRow(transaction, random);
        },
        { ...modeOf(random, mix).options, pessimistic: false, ...PATIENCE },
      );

    const read = async (random: Random): Promise<void> => {
      const [query, from, beginUs] = [drawQuery(random, IDS), readerOf(random), world.timeUs];
      past.push(await txn.timestamp(PATIENCE));
      const timestamp = from.staleRead === true ? pick(random, past) : past.at(-1)!;
      const returned = await runQuery(cluster, query, timestamp, from);
      const operation = { client: name, beginUs, endUs: world.timeUs };
      await ports.clock.sleep(below(random, 50), undefined);
      const table: Row[] = [];
      for await (const { key, value } of (await txn.snapshot(timestamp, PATIENCE)).scan(ALL_ROWS))
        table.push(decodeRow(key, value));
      checkQuery(world, operation, query, returned, table);
    };

    await operate(thinkUs, async (random) => {
      const writes = chance(random, 500_000);
      const failure = await failureOf(writes ? write(random) : read(random));
      countOutcome(
        world,
        name,
        writes ? "change rows" : "query",
        failure === undefined ? "ok" : "unknown",
      );
    });
  });
}

async function changeRow(transaction: Transaction, random: Random): Promise<void> {
  const row: Row = [below(random, IDS), below(random, CATEGORIES), below(random, 64)];
  const key = keyToBytes(keyOfRow(row[0]));
  const old = await transaction.get(key, PATIENCE);
  if (old !== undefined) await transaction.delete(keyToBytes(keyOfEntry(decodeRow(key, old))));
  if (chance(random, 200_000)) return transaction.delete(key);
  await transaction.put(key, encodeRow(row, pick(random, [0, 10, 300])));
  await transaction.put(keyToBytes(keyOfEntry(row)), "0");
}
