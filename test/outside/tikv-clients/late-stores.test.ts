/**
 * TiKV's clients write while a whole cluster restarts, and its stores return some seconds after PD.
 * Each client runs twice: connected before the restart, and connected once PD is back. No write
 * begins while PD is down, so a loss is due to PD's answers.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { type Node, withNodes } from "../../../bench/cluster/nodes.ts";
import { splitAt } from "../../../bench/cluster/split.ts";
import { Key } from "../../../engine/base/bytes.ts";
import { eventually } from "../../rig/runtime/eventually.ts";
import type { RealClient } from "../../rig/tikv-clients/real-client.ts";
import { selectedClients } from "../../rig/tikv-clients/selection.ts";
import { suite, tally } from "../../harness.ts";
import { type Auditor, connectAuditor } from "../../rig/tikv-clients/chaos/audit.ts";
import { type Call, Program } from "../../rig/tikv-clients/chaos/program.ts";

const test = suite("TiKV's clients: stores that return late");

/** PD is killed and started again after half of the delay. */
const RESTARTS_PD_TWICE = process.env["LATE_STORES"] === "twice";
/** The first store stays down, although a route without a known leader names it. */
const LACKS_FIRST_STORE = process.env["LATE_STORES"] === "without-first";
const PAUSE_MS = 200;
const RECOVERY_MS = 120_000;

/** One program, which writes new keys in two regions with each call. */
class Writer {
  readonly program: Program;
  readonly writes: Call[] = [];
  readonly title: string;
  isPaused = false;
  isWriting = false;
  #hasEnded = false;

  constructor(client: RealClient, isRaw: boolean, pd: string, title: string) {
    this.program = new Program(client, isRaw, pd);
    this.title = `${client.name}, ${title}`;
    // A failed read would end the transaction before its commit can skip a key.
    const mode = /Rust|Python/.test(client.language) ? "blind" : "optimistic";
    void this.#run(isRaw ? ["batch-put", "v"] : ["append", mode, "v"]);
  }

  end(): void {
    this.#hasEnded = true;
    this.program.end();
  }

  hasWrittenSince(ms: number): boolean {
    return this.writes.some(({ outcome, fromMs }) => outcome === "ok" && fromMs >= ms);
  }

  async #run(command: readonly string[]): Promise<void> {
    const id = this.title.replaceAll(/\W/g, "");
    await this.program.connected;
    while (!this.#hasEnded && this.program.ending === undefined) {
      this.isWriting = !this.isPaused;
      const keys = ["a", "z"].map((region) => `${region}/${id}/${this.writes.length}`);
      if (this.isWriting) this.writes.push(await this.program.call([...command, ...keys]));
      this.isWriting = false;
      await sleep(PAUSE_MS);
    }
  }
}

for (const seconds of [0, 5, 15, 30, 60]) {
  test.withChecks(`no write is lost if the stores return after ${seconds} s`, async () => {
    const clients = await selectedClients();
    await Promise.all([true, false].map((isRaw) => check(clients, seconds, isRaw)));
  });
}

function check(clients: readonly RealClient[], seconds: number, isRaw: boolean): Promise<void> {
  return withNodes(async (nodes) => {
    const pd = await nodes.member("pd");
    const stores = await Promise.all(["s1", "s2", "s3"].map((name) => nodes.store(name, [pd])));
    // The first store bootstraps the cluster, so it is the first voter of every region.
    for (const node of nodes.all) await node.start();
    await eventually("three voters", () => hasThreeVoters(pd), RECOVERY_MS);
    await splitAt({ pds: [pd] }, ["m", "zz"].map(Key), isRaw);
    const auditor = connectAuditor(pd.address, isRaw);
    const writers: Writer[] = [];
    const connect = (when: string): void => {
      const title = `${isRaw ? "raw" : "transactions"}, connected ${when}, ${seconds} s`;
      writers.push(...clients.map((client) => new Writer(client, isRaw, pd.address, title)));
    };
    const allWrite = (sinceMs: number): Promise<unknown> =>
      eventually("writes", () => writers.every((one) => one.hasWrittenSince(sinceMs)), RECOVERY_MS);
    try {
      connect("before");
      await allWrite(0);
      for (const writer of writers) writer.isPaused = true;
      await eventually("a pause", () => !writers.some(({ isWriting }) => isWriting), RECOVERY_MS);
      await Promise.all(nodes.all.map((node) => node.kill()));
      await startLeader(pd);
      for (const writer of writers) writer.isPaused = false;
      if (RESTARTS_PD_TWICE) {
        await sleep(seconds * 500);
        await pd.kill();
        await startLeader(pd);
      }
      // A client that is still connecting when PD is killed reports an error, and ends.
      connect("after");
      await sleep(seconds * (RESTARTS_PD_TWICE ? 500 : 1000));
      const returning = stores.slice(LACKS_FIRST_STORE ? 1 : 0);
      await Promise.all(returning.map((store) => store.start()));
      const backMs = performance.now();
      // A client that does not recover is reported below.
      await allWrite(backMs).catch(() => undefined);
      for (const writer of writers) writer.end();
      for (const writer of writers) await judge(writer, auditor, backMs);
    } finally {
      for (const writer of writers) writer.end();
      await auditor.close();
    }
  });
}

async function hasThreeVoters(pd: Node): Promise<boolean> {
  type Regions = { regions: { peers: { role?: number; role_name?: string }[] }[] };
  const peers = (await pd.api<Regions>("regions")).regions[0]?.peers ?? [];
  return peers.filter(({ role, role_name }) => !role && role_name !== "Learner").length === 3;
}

async function startLeader(pd: Node): Promise<void> {
  await pd.start();
  const hasLeader = async (): Promise<boolean> =>
    (await pd.api<{ name?: string }>("leader").catch(() => undefined))?.name !== undefined;
  await eventually("a leader of PD", hasLeader, RECOVERY_MS);
}

/** The stores have returned at `backMs`. */
async function judge(writer: Writer, auditor: Auditor, backMs: number): Promise<void> {
  const keysOf = ({ words }: Call): readonly string[] => words.slice(-2);
  const acknowledged = writer.writes.filter(({ outcome }) => outcome === "ok");
  const stored = await auditor.read(acknowledged.flatMap(keysOf));
  const lost = acknowledged.filter((write) => !keysOf(write).every((key) => stored.has(key)));
  const errors = writer.writes.length - acknowledged.length;
  const title = `${writer.title}: ${lost.length} of ${acknowledged.length} lost, ${errors} errors`;
  if (!writer.hasWrittenSince(backMs)) tally.failed(title, "the client has not recovered");
  else if (lost.length === 0) tally.passed(title);
  else tally.failed(title, `the first lost write is ${lost[0]!.words.join(" ")}`);
}

test.run();
