/**
 * The change feed under a bank load on real processes: what a subscriber costs, how soon it gets
 * commits, whether its copy survives faults, and what a stalled one does to the stores' memory.
 */
import { fork } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Key } from "../engine/base/bytes.ts";
import { whole } from "../cli/common/numbers.ts";
import { ClientError, connectTxn, type TxnClient } from "../client/index.ts";
import { regionOf } from "./cluster/region.ts";
import { type Cluster, startCluster } from "./cluster/rutile.ts";
import { splitAt } from "./cluster/split.ts";
import { measureDelay } from "./feed/delay.ts";
import { measureIdle } from "./feed/idle.ts";
import type { WatcherReport } from "./feed/watcher.ts";
import { printTable } from "./measure.ts";
import { type Declare, listOption } from "./options.ts";

const EXPERIMENTS = ["delay", "cost", "faults", "stall", "idle"] as const;

interface Options {
  readonly only: readonly string[];
  readonly accounts: number;
  readonly writers: number;
  readonly seconds: number;
  readonly rounds: number;
  readonly watches: number;
  readonly etcd: string;
}

interface Session extends Options {
  readonly cluster: Cluster;
  readonly client: TxnClient;
  readonly committed: { transfers: number };
}

const PREFIX = "bank/";
const VALUE_BYTES = 100;
/** Enough to fill the buffers between a store and its consumer within seconds. */
const STALL_VALUE_BYTES = 50_000;
const STALL_SAMPLES = 6;
const PATIENT = { timeoutMs: 60_000, attempts: 100 };

export const declare: Declare = (program) =>
  program
    .command("feed")
    .description("a watcher of a bank: its cost, its delay, faults, a stalled one, and idle ones")
    .addOption(listOption("--only", EXPERIMENTS))
    .option("--accounts <n>", "accounts of the bank", whole(100, 1e6), 10_000)
    .option("--writers <n>", "concurrent transfers", whole(1), 32)
    .option("--seconds <n>", "length of one measurement", whole(1), 5)
    .option("--rounds <n>", "measurements with and without a watcher, in turn", whole(1), 3)
    .option("--watches <n>", "idle watches beside the puts", whole(1, 100_000), 10_000)
    .option("--etcd <path>", "the binary of etcd, for the delay", "etcd")
    .action(run);

const keyOf = (account: number): string => `${PREFIX}${String(account).padStart(7, "0")}`;

async function run(options: Options): Promise<void> {
  const { only, seconds } = options;
  if (only.includes("delay")) await measureDelay(options);
  if (only.includes("cost") || only.includes("faults")) {
    await withBank(options, async (session) => {
      await transfer(session, sleep(seconds * 2000));
      if (only.includes("cost")) await measureCost(session);
      if (only.includes("faults")) await surviveFaults(session);
    });
  }
  if (only.includes("stall")) await compareStall(options);
  if (only.includes("idle")) await measureIdle(options);
}

/** Runs `body` on a new cluster. */
async function withBank<T>(options: Options, body: (session: Session) => Promise<T>): Promise<T> {
  const directory = mkdtempSync(join(tmpdir(), "rutile-feed-"));
  process.on("exit", () => rmSync(directory, { recursive: true, force: true, maxRetries: 10 }));
  const cluster = await startCluster({ directory, pds: 1, stores: 3 });
  const { client, close } = connectTxn(cluster.endpoints);
  const session = { ...options, cluster, client, committed: { transfers: 0 } };
  try {
    await split(session, [1 / 3, 2 / 3]);
    for (let first = 0; first < options.accounts; first += 1000) {
      await client.transaction(async (transaction) => {
        for (let i = first; i < Math.min(first + 1000, options.accounts); i++)
          await transaction.put(keyOf(i), "1000".padEnd(VALUE_BYTES));
      }, PATIENT);
    }
    return await body(session);
  } finally {
    close();
    await cluster.stop();
  }
}

const split = ({ cluster, accounts }: Session, fractions: readonly number[]): Promise<void> =>
  splitAt(
    cluster,
    fractions.map((fraction) => Key(keyOf(Math.floor(fraction * accounts)))),
    false,
  );

/** Transfers money until `done` settles. Returns transactions per second. */
async function transfer(
  { client, accounts, writers, committed }: Session,
  done: Promise<unknown>,
  valueBytes: number = VALUE_BYTES,
): Promise<number> {
  const state = { isDone: false, before: committed.transfers, startMs: performance.now() };
  const writer = async (): Promise<void> => {
    while (!state.isDone) {
      const from = Math.floor(Math.random() * accounts);
      const to = (from + 1 + Math.floor(Math.random() * (accounts - 1))) % accounts;
      try {
        await client.transaction(async (transaction) => {
          const pairs = await transaction.batchGet([keyOf(from), keyOf(to)]);
          for (const [i, { key, value }] of pairs.entries()) {
            const balance = Number.parseInt(Buffer.from(value).toString()) + (i === 0 ? 1 : -1);
            await transaction.put(key, String(balance).padEnd(valueBytes));
          }
        }, PATIENT);
        committed.transfers += 1;
      } catch (error) {
        if (!(error instanceof ClientError) || error.reason !== "undetermined") throw error;
      }
    }
  };
  const stopping = done.finally(() => (state.isDone = true));
  await Promise.all([stopping, ...Array.from({ length: writers }, writer)]);
  return (committed.transfers - state.before) / ((performance.now() - state.startMs) / 1000);
}

interface Watcher {
  readonly signal: (signal: NodeJS.Signals) => void;
  /** Waits until it has caught up, and throws if its copy was wrong. */
  readonly finish: () => Promise<WatcherReport>;
}

async function startWatcher({ cluster, client }: Session): Promise<Watcher> {
  const child = fork(new URL("feed/watcher.js", import.meta.url), [cluster.endpoints, PREFIX]);
  process.on("exit", () => child.kill("SIGKILL"));
  const ended = once(child, "exit").then(() => Promise.reject(new Error("the watcher has ended")));
  const next = async (): Promise<unknown> =>
    (await Promise.race([once(child, "message"), ended]))[0];
  await next();
  return {
    signal: (signal) => void child.kill(signal),
    async finish() {
      child.send(String(await client.timestamp(PATIENT)));
      const report = (await next()) as WatcherReport;
      if (report.equalsSnapshot && report.wrongTotals === 0) return report;
      throw new Error(
        `the watcher's copy is wrong; ${report.wrongTotals} events changed the total`,
      );
    },
  };
}

const describeDelays = (delaysMs: readonly number[]): string =>
  [0.5, 0.99, 1]
    .map(
      (fraction) => `p${fraction * 100} ${delaysMs[Math.ceil(fraction * delaysMs.length) - 1]} ms`,
    )
    .join(", ");

/** The watcher shares the machine, so its own CPU time counts as cost. */
async function measureCost(session: Session): Promise<void> {
  const rates: [alone: number, watched: number][] = [];
  let delaysMs: readonly number[] = [];
  const measure = (): Promise<number> => transfer(session, sleep(session.seconds * 1000));
  for (let round = 0; round < session.rounds; round++) {
    const early = round % 2 === 0 ? await measure() : undefined;
    const watcher = await startWatcher(session);
    // A new process compiles its code first.
    await transfer(session, sleep(session.seconds * 500));
    const watched = await measure();
    delaysMs = delaysMs.concat((await watcher.finish()).delaysMs);
    rates.push([early ?? (await measure()), watched]);
  }
  printTable(
    ["round", "transfers/s alone", "with a watcher"],
    rates.map((pair, i) => [String(i + 1), ...pair.map((rate) => rate.toFixed(0))]),
  );
  const sum = (at: 0 | 1): number => rates.reduce((total, pair) => total + pair[at], 0);
  console.log(`one subscriber costs writers ${(100 * (1 - sum(1) / sum(0))).toFixed(1)} %`);
  console.log(`commit to delivery: ${describeDelays(delaysMs.toSorted((a, b) => a - b))}`);
}

async function surviveFaults(session: Session): Promise<void> {
  const { cluster, seconds } = session;
  const watcher = await startWatcher(session);
  const faults = async (): Promise<void> => {
    await split(session, [0.1, 0.5]);
    await sleep(seconds * 200);
    const region = await regionOf(cluster.pds[0]!.address, Key(keyOf(0)));
    const victim = cluster.storeAt(region!.leader!);
    await victim.kill();
    await sleep(seconds * 600);
    await split(session, [0.2, 0.9]);
    await victim.start();
    await sleep(seconds * 200);
  };
  await transfer(session, faults());
  const { transactions, delaysMs } = await watcher.finish();
  console.log(
    `a leader's store killed, 4 splits: the copy equals a snapshot, and its total never changed ` +
      `in ${transactions} commits; delivery ${describeDelays(delaysMs)}`,
  );
}

/** The memory that all stores use after this number of transfers. */
interface Memory {
  readonly transfers: number;
  readonly feedBytes: number;
  readonly residentBytes: number;
}

/** Resident memory grows with the written data, so a cluster without a watcher gets as much. */
async function compareStall(options: Options): Promise<void> {
  const stalled = await withBank(options, async (session) => {
    const watcher = await startWatcher(session);
    watcher.signal("SIGSTOP");
    const samples = await sampleMemory(session, () => sleep(options.seconds * 1000));
    watcher.signal("SIGCONT");
    console.log(`the stalled watcher caught up ${(await watcher.finish()).transactions} commits`);
    return samples;
  });
  const control = await withBank(options, (session) =>
    sampleMemory(session, async (i) => {
      while (session.committed.transfers < stalled[i]!.transfers) await sleep(10);
    }),
  );
  printTable(
    ["seconds stalled", "written, MiB", "feeds, MiB", "resident, MiB", "without a watcher, MiB"],
    stalled.map(({ transfers, feedBytes, residentBytes }, i) => [
      String(i * options.seconds),
      ...[
        transfers * 2 * STALL_VALUE_BYTES,
        feedBytes,
        residentBytes,
        control[i]!.residentBytes,
      ].map((bytes) => (bytes / 2 ** 20).toFixed(0)),
    ]),
  );
}

/** Writes large values meanwhile. `until` waits for each sample after the first. */
async function sampleMemory(
  session: Session,
  until: (sample: number) => Promise<void>,
): Promise<Memory[]> {
  const samples: Memory[] = [];
  const observe = async (): Promise<void> => {
    for (let i = 0; i < STALL_SAMPLES; i++) {
      if (i > 0) await until(i);
      const memory = { transfers: session.committed.transfers, feedBytes: 0, residentBytes: 0 };
      for (const store of session.cluster.stores) {
        const metrics = await (await fetch(new URL("/metrics", store.statusUrl))).text();
        memory.feedBytes += Number(/^tikv_cdc_sink_memory_bytes\S* (\S+)/m.exec(metrics)?.[1]);
        const status = readFileSync(`/proc/${store.pid()}/status`, "latin1");
        memory.residentBytes += 1024 * Number(/VmRSS:\s*(\d+)/.exec(status)?.[1]);
      }
      samples.push(memory);
    }
  };
  await transfer(session, observe(), STALL_VALUE_BYTES);
  return samples;
}
