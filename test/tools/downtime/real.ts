/**
 * Three zones of real processes on loopback, each with a store and a member, and their downtime.
 */
import { execFile } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import type { Node, Nodes } from "../../../bench/cluster/nodes.ts";
import { waitFor } from "../../../bench/cluster/processes.ts";
import { CURRENT_CLI } from "../../../bench/released.ts";
import { ClientError, connectRaw, connectTxn } from "../../../client/index.ts";
import { hexOf } from "../../rig/cluster/partitions/cluster.ts";
import type { RegionJson } from "../../rig/cluster/pd-api-cluster.ts";

export const ZONES: readonly string[] = ["a", "b", "c"];
/** A key at the start of each region. */
export const STARTS: readonly string[] = ["0", "A", "P", "a", "i", "q"];
export const DOWN_MS = 2000;

const PAUSE_MS = 50;
const PATIENCE_MS = 120_000;
/** Long enough for the regions to hibernate, as those of the simulated cluster have. */
const IDLE_MS = 5000;

export class RealCluster {
  readonly members: readonly Node[];
  readonly stores: readonly Node[];
  readonly #endpoints: string;

  private constructor(members: readonly Node[], stores: readonly Node[]) {
    this.members = members;
    this.stores = stores;
    this.#endpoints = members.map(({ address }) => address).join(",");
  }

  static async start(nodes: Nodes): Promise<RealCluster> {
    const members = await nodes.founders(ZONES, '[replication]\nlocation-labels = ["zone"]\n');
    const stores: Node[] = [];
    for (const zone of ZONES)
      stores.push(await nodes.store(`store-${zone}`, members, `server.labels.zone = "${zone}"\n`));
    await Promise.all(members.map((node) => node.start()));
    await Promise.all(stores.map((node) => node.start()));
    const cluster = new RealCluster(members, stores);
    await cluster.#replicated();
    const body = JSON.stringify({ split_keys: STARTS.slice(1).map(hexOf) });
    const url = `http://${members[0]!.address}/pd/api/v1/regions/split`;
    await waitFor("the regions are split", PATIENCE_MS, async () => {
      await (await fetch(url, { method: "POST", body })).arrayBuffer();
      return (await members[0]!.regionStarts()).length === STARTS.length;
    });
    return cluster;
  }

  /** The stores that lead a region. */
  async leaders(): Promise<readonly Node[]> {
    const { stores } = await this.members[0]!.api<{
      stores: { store: { address: string }; status: { leader_count: number } }[];
    }>("stores");
    return this.stores.filter(({ address }) =>
      stores.some(({ store, status }) => store.address === address && status.leader_count > 0),
    );
  }

  async ctl(...args: readonly string[]): Promise<void> {
    const command = [CURRENT_CLI, "ctl", ...args, "--wait", "2m", "--pd", this.#endpoints];
    await promisify(execFile)(process.execPath, command);
  }

  /**
   * Returns the longest wait for a write or a timestamp, in milliseconds. As in the simulator, the
   * probes begin when the event calls `probe`, and repeat a failed call until it succeeds.
   */
  async downtimeOf(event: (probe: () => void) => Promise<void>): Promise<number> {
    await this.#replicated();
    const [raw, txn] = [connectRaw(this.#endpoints), connectTxn(this.#endpoints)];
    const calls: readonly (() => Promise<unknown>)[] = [
      () => txn.client.timestamp(),
      ...STARTS.map((start) => () => raw.client.delete(`${start}1`)),
    ];
    await Promise.all(calls.map(untilSuccess));
    await sleep(IDLE_MS);
    const end = new AbortController();
    const repeat = async (call: () => Promise<unknown>): Promise<number> => {
      let longestMs = 0;
      for (; !end.signal.aborted; await sleep(PAUSE_MS))
        longestMs = Math.max(longestMs, await untilSuccess(call));
      return longestMs;
    };
    let probes: readonly Promise<number>[] = [];
    await event(() => (probes = calls.map(repeat))).finally(() => end.abort());
    const waitsMs = await Promise.all(probes);
    raw.close();
    txn.close();
    return Math.max(...waitsMs);
  }

  #replicated(): Promise<void> {
    return waitFor("every region has three current voters", PATIENCE_MS, async () => {
      const { regions } = await this.members[0]!.api<{ regions: RegionJson[] }>("regions");
      const isWhole = ({ peers, pending_peers: pending }: RegionJson): boolean =>
        pending.length === 0 && peers.filter((one) => one.role_name === "Voter").length === 3;
      return regions.length > 0 && regions.every(isWhole);
    });
  }
}

/** Resolves to the milliseconds that the call took with its repetitions. */
async function untilSuccess(call: () => Promise<unknown>): Promise<number> {
  const fromMs = performance.now();
  for (; ; await sleep(PAUSE_MS)) {
    try {
      await call();
      return performance.now() - fromMs;
    } catch (error) {
      if (!(error instanceof ClientError) || performance.now() - fromMs > PATIENCE_MS) throw error;
    }
  }
}
