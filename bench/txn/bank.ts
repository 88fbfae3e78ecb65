/**
 * The bank on its systems: each with the same accounts, all up at the same time, and every load in
 * turn, round by round. At the end no system may have made or lost money.
 */
import { connectTxn } from "../../client/index.ts";
import { cpuSeconds } from "../cluster/cpu.ts";
import { startCluster } from "../cluster/rutile.ts";
import { spreadRegions } from "../cluster/spread.ts";
import { accountBorders, drawOf, OPENING_BALANCE } from "./accounts.ts";
import type { Draw } from "./accounts.ts";
import { drive } from "./load.ts";
import type { Load } from "./load.ts";
import { type Options, EXPERIMENTS } from "./options.ts";
import { findPostgres, HOW_TO_INSTALL, startPostgres } from "./postgres.ts";
import { Connections, fillPostgres, postgresLoads, totalOfPostgres } from "./postgres-loads.ts";
import { fillRutile, rutileLoads, totalOfRutile } from "./rutile-loads.ts";
import { scratchDirectory } from "./scratch.ts";
import { describe } from "./table.ts";
import type { Samples } from "./table.ts";

/** Each load runs this long before the rounds, to warm up compilers and caches. */
const WARM_UP_SECONDS = 4;

/** A system with its accounts. */
interface Bank {
  readonly transfers: readonly Load[];
  /** The same transactions under snapshot isolation and serializable. */
  readonly isolation: readonly Load[];
  serverCpu(): number;
  total(): Promise<number>;
  close(): Promise<void>;
}

/** Runs the experiments that need servers and gives all reports. */
export async function measureBanks(options: Options, samples: Samples): Promise<void> {
  const draw = drawOf(options.keys, options.regions);
  const scratch = scratchDirectory(options.directory, "bench-txn-");
  const banks: Bank[] = [];
  try {
    const postgres = await openPostgres(options, scratch.path, draw);
    if (postgres !== undefined) banks.push(postgres);
    banks.push(await openRutile(options, scratch.path, draw));
    for (let round = 0; round <= options.rounds; round += 1) {
      for (const [bank, load] of schedule(banks, options)) {
        const { clients: callers } = options;
        const seconds = round === 0 ? WARM_UP_SECONDS : options.seconds;
        const report = await drive(load, { callers, seconds, serverCpu: () => bank.serverCpu() });
        if (round === 0) continue;
        samples.add(load, report);
        console.log(`round ${round} ${describe(load, report)}`);
      }
    }
    const expected = options.keys * OPENING_BALANCE;
    for (const bank of banks) {
      const total = await bank.total();
      if (total !== expected) throw new Error(`the bank holds ${total} instead of ${expected}`);
    }
  } finally {
    await Promise.allSettled(banks.map((bank) => bank.close()));
    scratch.remove();
  }
}

/** What is wanted of every bank, so that loads that are compared follow each other closely. */
const schedule = (banks: readonly Bank[], { only }: Options): (readonly [Bank, Load])[] =>
  EXPERIMENTS.filter((experiment) => only.includes(experiment)).flatMap((experiment) =>
    banks.flatMap((bank) => bank[experiment].map((load) => [bank, load] as const)),
  );

async function openPostgres(
  { alone, only: experiments, clients, keys }: Options,
  directory: string,
  draw: Draw,
): Promise<Bank | undefined> {
  if (alone === true || !experiments.includes("transfers")) return undefined;
  const bin = findPostgres();
  if (bin === undefined) {
    console.log(`txn: Rutile is run alone: ${HOW_TO_INSTALL}`);
    return undefined;
  }
  const server = await startPostgres(bin, directory, clients);
  const connections = new Connections();
  const close = async (): Promise<void> => {
    await connections.close();
    await server.stop();
  };
  try {
    await fillPostgres(server, keys);
    await connections.open(server, clients);
  } catch (error) {
    await close();
    throw error;
  }
  console.log(`txn: ${server.version} is the peer`);
  return {
    transfers: postgresLoads(connections, draw),
    isolation: [],
    serverCpu: () => server.cpuSeconds(),
    total: () => totalOfPostgres(server),
    close,
  };
}

async function openRutile({ keys }: Options, directory: string, draw: Draw): Promise<Bank> {
  const cluster = await startCluster({ directory, pds: 1, stores: 3 });
  const nodes = [...cluster.pds, ...cluster.stores];
  const { client, close: disconnect } = connectTxn([cluster.endpoints]);
  const close = async (): Promise<void> => {
    disconnect();
    await cluster.stop();
  };
  try {
    await spreadRegions(cluster, accountBorders(draw));
    await fillRutile(client, keys);
    return {
      ...rutileLoads(client, draw),
      serverCpu: () => nodes.reduce((sum, node) => sum + cpuSeconds(node.pid() ?? process.pid), 0),
      total: () => totalOfRutile(client),
      close,
    };
  } catch (error) {
    await close();
    throw error;
  }
}
