/**
 * A bank on three stores and a placement driver beside PostgreSQL on the same disk: transfers by
 * kind of commit, and by isolation level.
 */
import { loadavg } from "node:os";
import type { Declare } from "./options.ts";
import { drawOf } from "./txn/accounts.ts";
import { measureBanks } from "./txn/bank.ts";
import { declareOptions, type Options } from "./txn/options.ts";
import { ISOLATION_LOADS } from "./txn/rutile-loads.ts";
import { printComparisons, printSamples, Samples } from "./txn/table.ts";
import type { Comparison } from "./txn/table.ts";

/** The client decides what to write, so it is held against the form that lets clients decide. */
const STATEMENTS = "PostgreSQL, transfer, statements";
const FUNCTION = "PostgreSQL, transfer, function";

const TRANSFERS: readonly Comparison[] = [
  { ours: "Rutile, transfer, one phase", peer: STATEMENTS, by: "server" },
  { ours: "Rutile, transfer, async commit", peer: STATEMENTS, by: "server" },
  { ours: "Rutile, transfer, two phases", peer: STATEMENTS, by: "server" },
  { ours: "Rutile, transfer, two regions, async commit", peer: STATEMENTS, by: "server" },
  { ours: "Rutile, transfer, one phase", peer: FUNCTION, by: "server" },
  { ours: "Rutile, transfer, two regions, async commit", peer: FUNCTION, by: "server" },
];

const ISOLATION: readonly Comparison[] = ISOLATION_LOADS.map((load) => ({
  ours: `Rutile, ${load}, serializable`,
  peer: `Rutile, ${load}, snapshot`,
  by: "both",
}));

export const declare: Declare = (program) =>
  declareOptions(program.command("txn").description("transactions beside PostgreSQL 15")).action(
    run,
  );

async function run(options: Options): Promise<void> {
  const samples = new Samples();
  await measureBanks(options, samples);
  const { rounds, seconds, clients, keys, regions } = options;
  console.log(
    `\nmedians of ${rounds} rounds of ${seconds} s, ${clients} callers, ${keys} accounts ` +
      `in ${drawOf(keys, regions).starts.length} regions; ` +
      `CPU of all servers with PD or all backends; load average ${loadavg()[0]?.toFixed(1)}`,
  );
  printSamples(samples);
  printComparisons(samples, "transfers per CPU-second of the servers", TRANSFERS);
  printComparisons(samples, "CPU of servers and client for one transaction", ISOLATION);
}
