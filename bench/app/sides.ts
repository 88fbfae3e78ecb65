/** The systems of `app`. Each has an application process of its own, and perhaps servers. */
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { familyCpuSeconds } from "../cluster/cpu.ts";
import { startCluster } from "../cluster/rutile.ts";
import { findPostgres, HOW_TO_INSTALL, startPostgres } from "../txn/postgres.ts";
import { POSTGRES_CONNECTIONS, type Target } from "./databases.ts";
import { bytesRead, fillPageCache } from "./page-cache.ts";
import type { Order, Report, Setup } from "./process.ts";

export const MODES = ["embedded", "shared", "one-store", "three-stores"] as const;
export type Mode = (typeof MODES)[number];

export const isCluster = (mode: Mode): boolean => mode === "one-store" || mode === "three-stores";

/** The CPU times include the flushes and compactions that follow the step. */
export interface Sample extends Report {
  readonly clientSeconds: number;
  readonly serverSeconds: number;
  /** Read during the step, without PostgreSQL's servers. */
  readonly readBytes: number;
  readonly diskBytes: number;
}

export interface Side {
  run(order: Order): Promise<Sample>;
  /** The sum of the peak resident memory of its processes, without PostgreSQL's. */
  peakMib(): number;
}

/** What a side needs besides its system. It adds what ends its processes to `cleanups`. */
export interface Site extends Omit<Setup, "target"> {
  readonly mode: Mode;
  readonly directory: string;
  readonly cleanups: (() => unknown)[];
}

const SETTLE_CHECK_MS = 100;
/** A side has settled when it takes less than this share of a core. */
const SETTLED_SHARE = 0.25;
const MAX_SETTLE_MS = 20_000;

export async function startRutile(checkout: string, site: Site): Promise<Side> {
  const { mode, directory } = site;
  if (!isCluster(mode))
    return startLocal({ type: "embedded", checkout, directory, shared: mode === "shared" }, site);
  const stores = mode === "one-store" ? 1 : 3;
  const firstCli = join(checkout, "dist/runtime/cli.js");
  const cluster = await startCluster({ directory, pds: 1, stores, firstCli });
  site.cleanups.push(() => cluster.stop());
  const servers = [...cluster.pds, ...cluster.stores].map((node) => node.pid()!);
  const client = await start({ type: "cluster", checkout, endpoints: cluster.endpoints }, site);
  return sideOf(site, client, servers);
}

export async function startPeer(site: Site): Promise<Side> {
  if (!isCluster(site.mode)) return startLocal({ type: "sqlite", directory: site.directory }, site);
  const bin = findPostgres();
  if (bin === undefined) throw new Error(HOW_TO_INSTALL);
  const server = await startPostgres(bin, site.directory, POSTGRES_CONNECTIONS);
  site.cleanups.push(() => server.stop());
  const client = await start({ type: "postgres", connection: server.connection }, site);
  return sideOf(site, client, [], () => server.cpuSeconds());
}

/** The first process of a shared database owns it, and counts as the server. */
async function startLocal(target: Target, site: Site): Promise<Side> {
  const owners =
    site.mode === "shared" ? [await start(target, { ...site, rows: 0, isCollection: false })] : [];
  return sideOf(
    site,
    await start(target, site),
    owners.map(({ pid }) => pid!),
  );
}

async function start(target: Target, site: Site): Promise<ChildProcess> {
  const { codec, isCollection, rows, bytes } = site;
  const setup: Setup = { target, codec, isCollection, rows, bytes };
  const child = fork(new URL("process.js", import.meta.url), [JSON.stringify(setup)]);
  child.on("exit", () => {
    if (!child.killed) throw new Error(`the application on ${target.type} has failed`);
  });
  site.cleanups.push(() => child.kill("SIGKILL") && once(child, "exit"));
  await once(child, "message");
  return child;
}

function sideOf(
  { directory }: Site,
  client: ChildProcess,
  servers: readonly number[],
  serverCpu = (): number => servers.reduce((sum, pid) => sum + familyCpuSeconds(pid), 0),
): Side {
  const pids = [client.pid!, ...servers];
  const clientCpu = (): number => familyCpuSeconds(client.pid!);
  return {
    async run(order) {
      fillPageCache(directory);
      const before = bytesRead(pids);
      const clientBefore = clientCpu();
      const serverBefore = serverCpu();
      client.send(order);
      const [report] = (await once(client, "message")) as [Report];
      const { all, disk } = bytesRead(pids);
      const bytes = { readBytes: all - before.all, diskBytes: disk - before.disk };
      await settle(() => clientCpu() + serverCpu());
      const clientSeconds = clientCpu() - clientBefore;
      return { ...report, ...bytes, clientSeconds, serverSeconds: serverCpu() - serverBefore };
    },
    peakMib: () => pids.reduce((sum, pid) => sum + peakKib(pid), 0) / 1024,
  };
}

async function settle(cpuSeconds: () => number): Promise<void> {
  for (let waitedMs = 0; waitedMs < MAX_SETTLE_MS; waitedMs += SETTLE_CHECK_MS) {
    const before = cpuSeconds();
    await sleep(SETTLE_CHECK_MS);
    if (1000 * (cpuSeconds() - before) < SETTLED_SHARE * SETTLE_CHECK_MS) return;
  }
}

const peakKib = (pid: number): number =>
  Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "latin1"))?.[1]);
