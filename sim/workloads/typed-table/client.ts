/** Changes the typed table in transactions, and checks each page of its coprocessor requests. */
import { type Key, keyFromBytes, keyToBytes } from "../../../engine/base/bytes.ts";
import type { Timestamp } from "../../../engine/base/timestamp.ts";
import type { Transaction } from "../../../client/core/txn/transaction.ts";
import { attempt } from "../calls.ts";
import { transactionalSplitter } from "../splitter.ts";
import { checkPages } from "../table/checks.ts";
import { seededDraws } from "../../base/decisions/decisions.ts";
import type { Client } from "../../kernel/world.ts";
import { below, between, chance, pick, type Random, sample } from "../../base/random.ts";
import { asyncClient } from "../async-client.ts";
import { libraryOf, mixOf, modeOf, PATIENCE, readerOf } from "../library.ts";
import { fetchPages } from "../table/run-query.ts";
import { drawTypedQuery } from "./queries.ts";
import { IDS, type StoredPair, TypedTable } from "./schema.ts";
import type { ClientContext, Counts, WorkloadDefinition } from "../definition.ts";
import { perRun } from "../../kernel/run-state.ts";

/** The queries of one read share one timestamp and one scan. */
const QUERIES_PER_READ = 4;
const ALL_IDS = Array.from({ length: IDS }, (_, id) => id);

export function typedTableBorder(table: TypedTable, random: Random): Key {
  const [row, entry] = table.pairsOf(below(random, IDS), pick(random, [...table.contents.keys()]));
  return pick(random, [row, row, entry]).key;
}

const tableOf = perRun((world) => new TypedTable(seededDraws(world.decisions, "typed table")));

/** One more client splits the table's regions. */
export const TABLES: WorkloadDefinition<Counts<"tableUsers" | "splits">> = {
  count: ({ tableUsers }) => (tableUsers === undefined ? 0 : tableUsers + 1),
  client(context) {
    const { world, index, workload } = context;
    const table = tableOf(world);
    if (index !== workload.tableUsers) return typedTableClient(context, table);
    return transactionalSplitter(context, workload.splits ?? 0, (random) =>
      typedTableBorder(table, random),
    );
  },
  features: { coprocessor: { enable: { tableUsers: 2 }, happened: "queries" } },
};

function typedTableClient(
  { world, node, name, thinkUs }: ClientContext,
  table: TypedTable,
): Client {
  return asyncClient(world, node, name, async (ports, operate) => {
    const { cluster, txn } = libraryOf(world, ports);
    const mix = mixOf(seededDraws(world.decisions, `client/${name}/commits`));
    const past: Timestamp[] = [];
    const rows = { start: keyToBytes(table.keyOf(0)), end: keyToBytes(table.keyOf(IDS)) };

    const write = (random: Random, count: number): Promise<void> =>
      txn.transaction((transaction) => changeRows(transaction, table, random, count), {
        ...modeOf(random, mix).options,
        pessimistic: false,
        ...PATIENCE,
      });

    const read = async (random: Random): Promise<void> => {
      const [from, beginUs] = [readerOf(random), world.timeUs];
      const queries = Array.from({ length: QUERIES_PER_READ }, () => drawTypedQuery(random, table));
      past.push(await txn.timestamp(PATIENCE));
      const timestamp = from.staleRead === true ? pick(random, past) : past.at(-1)!;
      const pages = [];
      for (const query of queries) pages.push(await fetchPages(cluster, query, timestamp, from));
      const operation = { client: name, beginUs, endUs: world.timeUs };
      const snapshot = await txn.snapshot(timestamp, PATIENCE);
      const pairs: StoredPair[] = [];
      for await (const { key, value } of snapshot.scan({ ...rows, ...PATIENCE }))
        pairs.push(...table.pairsOf(key.at(-1)!, keyFromBytes(value)));
      for (const [i, query] of queries.entries())
        checkPages(world, operation, query, pages[i]!, pairs);
    };

    let hasWritten = false;
    await operate(thinkUs, async (random) => {
      const writes = chance(random, 400_000) || !hasWritten;
      const count = hasWritten ? between(random, 1, 3) : IDS / 2;
      const kind = writes ? "change typed rows" : "typed queries";
      const work = writes ? write(random, count) : read(random);
      if ((await attempt({ world, name }, kind, work, "unknown")) === "ok") hasWritten = true;
    });
  });
}

async function changeRows(
  transaction: Transaction,
  table: TypedTable,
  random: Random,
  count: number,
): Promise<void> {
  const ids = sample(random, ALL_IDS, count);
  const old = await transaction.batchGet(
    ids.map((id) => keyToBytes(table.keyOf(id))),
    PATIENCE,
  );
  const pairsOf = (id: number, value: string): Map<Key, string> =>
    new Map(table.pairsOf(id, value).map((pair) => [pair.key, pair.value]));
  const before = new Map(
    old.flatMap(({ key, value }) => [...pairsOf(key.at(-1)!, keyFromBytes(value))]),
  );
  for (const id of ids.filter(() => chance(random, 850_000))) {
    const all = [...table.contents.keys()].map((value) => pairsOf(id, value));
    const keepEntry = all.filter((pairs) => [...pairs.keys()].every((key) => before.has(key)));
    const choices = keepEntry.length > 1 && chance(random, 700_000) ? keepEntry : all;
    // As in TiDB, an index entry that stays the same is not written.
    for (const [key, value] of pick(random, choices)) {
      if (before.get(key) !== value)
        await transaction.put(keyToBytes(key), keyToBytes(value as Key));
      before.delete(key);
    }
  }
  for (const key of before.keys()) await transaction.delete(keyToBytes(key));
}
