/** Three zones of real processes, and what clients in the first one see during a fault. */
import { execFile } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { waitFor } from "../../../bench/cluster/processes.ts";
import { median } from "../../../bench/measure.ts";
import { CURRENT_CLI } from "../../../bench/released.ts";
import { ClientError, connectTxn } from "../../../client/index.ts";
import { hexOf } from "../../rig/cluster/partitions/cluster.ts";
import { ZoneCluster, ZONES } from "../../rig/cluster/zones/cluster.ts";
import { Program } from "../../rig/tikv-clients/chaos/program.ts";
import type { RealClient } from "../../rig/tikv-clients/real-client.ts";

/** In milliseconds. */
export type Figures = Readonly<
  Record<"writes unavailable" | `a ${"read" | "commit"} ${"before" | "during"}`, number | undefined>
>;

/** Each call resolves to whether it has succeeded. */
type Client = Readonly<Record<"read" | "commit", (key: string) => Promise<boolean>>>;

interface Sample {
  readonly kind: keyof Client;
  readonly fromMs: number;
  readonly lastsMs: number;
}

/** A key at the start of each region. */
export const STARTS: readonly string[] = ["0", "A", "P", "a", "i", "q"];
export const ROUND_TRIP_MS = 40;

/** Long enough that the probes do not load a small machine. A fault ends the pause. */
const PAUSE_MS = 2000;
const RETRY_MS = 50;
const PATIENCE_MS = 180_000;
const BEFORE_MS = 12_000;

export class RealCluster {
  readonly zones: ZoneCluster;
  readonly #go: RealClient | undefined;
  #keys = 0;

  private constructor(zones: ZoneCluster, go: RealClient | undefined) {
    this.zones = zones;
    this.#go = go;
  }

  static async start(directory: string, go: RealClient | undefined): Promise<RealCluster> {
    const zones = new ZoneCluster(directory);
    zones.relay.clientZone = ZONES[0]!;
    await zones.startNodes("");
    await waitFor("the regions are split", PATIENCE_MS, async () => {
      await zones.api("regions/split", { split_keys: STARTS.slice(1).map(hexOf) });
      return (await zones.leaderZones()).length === STARTS.length;
    });
    zones.relay.roundTripMs = ROUND_TRIP_MS;
    return new RealCluster(zones, go);
  }

  async ctl(...args: readonly string[]): Promise<void> {
    const command = [CURRENT_CLI, "ctl", ...args, "--wait", "2m", "--pd", this.zones.endpoints];
    await promisify(execFile)(process.execPath, command);
  }

  /** The figures of `rutile/client`, and then those of client-go. `leader` is a zone. */
  async measure(leader: string, fault: () => Promise<void>): Promise<readonly Figures[]> {
    await this.#arrange(leader);
    const { endpoints } = this.zones;
    const connection = connectTxn(endpoints);
    const txn = connection.client;
    const program = this.#go && new Program(this.#go, false, endpoints, true);
    await program?.connected;
    const go = async (...words: string[]): Promise<boolean> =>
      (await program!.call(words)).outcome === "ok";
    const own: Client = {
      read: (key) => succeeds(txn.get(key)),
      commit: (key) => succeeds(txn.transaction((one) => one.put(key, "x"))),
    };
    // It commits as TiDB does, after a read of the key.
    const other: Client = {
      read: (key) => go("get", key),
      commit: (key) => go("append", "optimistic-async-one-phase", "x", key),
    };
    const end = new AbortController();
    const start = Promise.withResolvers<void>();
    const probing = [own, ...(program ? [other] : [])].map((one) =>
      this.#probe(one, start.promise, end.signal),
    );
    await sleep(BEFORE_MS);
    const fromMs = performance.now();
    const lasting = fault();
    start.resolve();
    await lasting.finally(() => end.abort());
    const samples = await Promise.all(probing);
    connection.close();
    program?.end();
    return samples.map((some) => figuresOf(some, fromMs));
  }

  /** As after the simulator's setup, every zone leads some region. */
  async #arrange(leader: string): Promise<void> {
    const { zones } = this;
    await zones.replicated();
    await waitFor(`zone ${leader} leads PD`, PATIENCE_MS, async () => {
      if ((await zones.api<{ name: string }>("leader")).name === leader) return true;
      await zones.api(`leader/transfer/${leader}`, {});
      return false;
    });
    await waitFor("every zone leads a region", PATIENCE_MS, async () => {
      const leaders = await zones.leaderZones();
      return ZONES.every((zone) => leaders.includes(zone));
    });
  }

  /** Calls each region again and again, with new keys, so that no call meets a lock. */
  async #probe(
    client: Client,
    fault: Promise<void>,
    signal: AbortSignal,
  ): Promise<readonly Sample[]> {
    const samples: Sample[] = [];
    const repeat = async (kind: keyof Client, start: string): Promise<void> => {
      let hasBegun = false;
      const beginning = fault.then(() => (hasBegun = true));
      const pause = (): Promise<unknown> =>
        Promise.race([sleep(PAUSE_MS * (0.5 + Math.random())), ...(hasBegun ? [] : [beginning])]);
      for (; !signal.aborted; await pause()) {
        const fromMs = performance.now();
        while (!(await client[kind](`${start}${this.#keys++}`))) {
          if (performance.now() - fromMs > PATIENCE_MS) throw new Error(`no ${kind} succeeds`);
          await sleep(RETRY_MS);
        }
        samples.push({ kind, fromMs, lastsMs: performance.now() - fromMs });
      }
    };
    await Promise.all(STARTS.flatMap((start) => [repeat("read", start), repeat("commit", start)]));
    return samples;
  }
}

function figuresOf(samples: readonly Sample[], faultMs: number): Figures {
  const medianOf = (kind: keyof Client, isBefore: boolean): number | undefined => {
    const own = samples.filter((one) => one.kind === kind && one.fromMs < faultMs === isBefore);
    return own.length === 0 ? undefined : Math.round(median(own.map(({ lastsMs }) => lastsMs)));
  };
  const waitsMs = samples.flatMap(({ kind, fromMs, lastsMs }) =>
    kind === "commit" && fromMs + lastsMs > faultMs ? lastsMs : [],
  );
  return {
    "writes unavailable": Math.round(Math.max(...waitsMs)),
    "a read before": medianOf("read", true),
    "a commit before": medianOf("commit", true),
    "a read during": medianOf("read", false),
    "a commit during": medianOf("commit", false),
  };
}

const succeeds = (call: Promise<unknown>): Promise<boolean> =>
  call.then(
    () => true,
    (error: unknown) => {
      if (error instanceof ClientError) return false;
      throw error;
    },
  );
