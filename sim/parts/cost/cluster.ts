/** The cluster of the cost scenario, with its client and the storage of its backups. */
import { assert } from "../../../engine/base/assert.ts";
import type { Directory, Run } from "../../../backup/core/ports.ts";
import { Cluster } from "../../../client/core/routing/cluster.ts";
import type { Ports } from "../../../client/core/ports.ts";
import { RawClient } from "../../../client/core/raw/raw-client.ts";
import { Ending } from "../../../client/core/calls/signals.ts";
import { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { DEFAULT_CONFIG } from "../../../engine/placement/config.ts";
import { BACKUP_SOURCE } from "../../../engine/protocol/request-source.ts";
import { ioOfAllCauses } from "../../../engine/storage/io-counts.ts";
import { passed, violated } from "../../checkers/verdict.ts";
import { clientState } from "../../cluster/client-state.ts";
import { endpointsOf } from "../../kernel/endpoints.ts";
import { AUDITOR } from "../../kernel/names.ts";
import type { StoreMachine, World } from "../../kernel/world.ts";
import { asyncClient, storeAt } from "../../workloads/async-client.ts";
import { crcDigest, Volume } from "../../workloads/backup/directory.ts";
import { simulatedFeed } from "../../workloads/feed-stream.ts";
import { BACKUP_SIZES, DISK, scaledSettings, SCHEDULE } from "./scale.ts";
import { Usage } from "./usage.ts";

export const TIMEOUT_MS = 120_000;
/** Longer than the intervals of the checks for splits and for space, and of the polls for GC. */
const QUIET_SECONDS = 11;

export class CostCluster {
  readonly world: World;
  readonly usage: Usage;
  readonly cluster: Cluster;
  readonly txn: TxnClient;
  readonly raw: RawClient;
  readonly #ports: Ports;
  readonly #volume = new Volume();

  /** No server has started yet. */
  constructor(world: World, dataBytes: number) {
    this.world = world;
    this.usage = new Usage(world);
    for (const store of world.stores) {
      const { address, statusAddress, labels, capacityBytes, seed } = store.config;
      const own = { address, statusAddress, labels, capacityBytes, seed };
      store.config = { ...scaledSettings(dataBytes), ...own };
      store.skipsTicks = true;
      store.disk.become(DISK);
    }
    for (const member of world.members) {
      member.config = { ...member.config, ...DEFAULT_CONFIG, schedule: SCHEDULE };
    }
    clientState(world).silenceMs = TIMEOUT_MS;
    let ports: Ports | undefined;
    const node = world.network.size - 1;
    // The usual stream is checked against the archive of versions, which this scenario lacks.
    const feed: Ports["transport"]["feed"] = (address) =>
      simulatedFeed(world, node, storeAt(world, address), () => this.sleep(0));
    asyncClient(world, node, AUDITOR, (given) => {
      ports = { ...given, transport: { ...given.transport, feed } };
      return Promise.resolve();
    }).start();
    assert(ports !== undefined, "a client lives as soon as it is started");
    this.#ports = ports;
    this.cluster = new Cluster(ports, endpointsOf(world), "transactional");
    this.txn = new TxnClient(this.cluster);
    this.raw = new RawClient(new Cluster(ports, endpointsOf(world), "raw"));
  }

  sleep(seconds: number): Promise<void> {
    return this.#ports.clock.sleep(1000 * seconds, undefined);
  }

  async until(holds: () => boolean): Promise<void> {
    while (!holds()) await this.sleep(0.25);
  }

  /** Waits until no store has used its disk for `QUIET_SECONDS`, and all tables are sampled. */
  async settle(): Promise<void> {
    for (let quiet = 0, last = -1; ; await this.sleep(1)) {
      const { readBytes, writtenBytes } = ioOfAllCauses(this.usage.io());
      quiet = readBytes + writtenBytes === last ? quiet + 1 : 0;
      last = readBytes + writtenBytes;
      if (quiet >= QUIET_SECONDS && this.world.stores.every(hasSampledAll)) return this.sleep(1);
    }
  }

  /** Work that is left out would be cheap, so each phase checks its results. */
  expect(holds: boolean, what: string): void {
    if (holds) passed(this.world, "answers");
    else violated(this.world, "answers", `it is not true that ${what}`, { nodes: [AUDITOR] });
  }

  backupRun(): Run {
    const ports = { ...this.#ports, requestSource: BACKUP_SOURCE };
    return {
      connect: (mode, keyspace) => new Cluster(ports, endpointsOf(this.world), mode, keyspace),
      digest: crcDigest,
      stop: new Ending(),
      timeoutMs: TIMEOUT_MS,
      concurrency: 4,
      gcTtlSeconds: 3600,
      sizes: BACKUP_SIZES,
      onPhase: () => undefined,
    };
  }

  directory(path: string): Directory {
    return this.#volume.directory(path);
  }
}

/** A walk over many tables may read nothing for several checks, and then find some to purge. */
function hasSampledAll({ state }: StoreMachine): boolean {
  if (state === undefined) return true;
  const { sampled, unsampled, pass } = state.space;
  return sampled === state.storage.tree.version && (unsampled ?? pass) === undefined;
}

/** Runs `work` for each number below `count`, with so many callers. */
export async function repeat(
  count: number,
  callers: number,
  work: (number: number) => Promise<unknown>,
): Promise<void> {
  let next = 0;
  const call = async (): Promise<void> => {
    while (next < count) await work(next++);
  };
  await Promise.all(Array.from({ length: callers }, call));
}
