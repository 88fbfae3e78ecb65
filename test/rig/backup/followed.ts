/** A followed backup of a simulated cluster, with very small files and buffers. */
import { sha256 } from "../../../backup/node/directory.ts";
import { keyFromBytes } from "../../../engine/base/bytes.ts";
import { Timestamp } from "../../../engine/base/timestamp.ts";
import { Backoff } from "../../../client/core/calls/backoff.ts";
import { openChain } from "../../../backup/core/chain.ts";
import { followBackup, type FollowRequest } from "../../../backup/core/follow.ts";
import { chainAt, checkLog, logExtent } from "../../../backup/core/point-in-time.ts";
import type { CheckedLog } from "../../../backup/core/point-in-time.ts";
import { DEFAULT_SIZES, type Run } from "../../../backup/core/ports.ts";
import { Cluster } from "../../../client/core/routing/cluster.ts";
import type { Ports } from "../../../client/core/ports.ts";
import { Ending } from "../../../client/core/calls/signals.ts";
import type { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { isBackupMark } from "../../../engine/protocol/request-source.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import type { CheckName } from "../../../sim/checkers/verdict.ts";
import { readChain, Volume } from "../../../sim/workloads/backup/directory.ts";
import { SimulatedCluster } from "../client/simulated.ts";
import { pairsOf } from "./fixtures.ts";

export const FILE_BYTES = 100;

export const withFollowed = (
  body: (followed: Followed) => Promise<void>,
  ignoredChecks: readonly CheckName[] = [],
): Promise<void> =>
  new SimulatedCluster("followed", 1, {}, ignoredChecks).run((txn, ports) =>
    body(new Followed(txn, ports)),
  );

export class Followed {
  readonly volume: Volume = new Volume();
  readonly txn: TxnClient;
  readonly cluster: Cluster;
  readonly backoff: Backoff;
  #marks = 0n;
  gcTtlSeconds = 600;
  /** Called before the backup scans keys. */
  beforeScan: (() => Promise<void>) | undefined;
  /** Changes the backup's calls to stores. */
  edit = (call: TikvCall): TikvCall => call;

  constructor(txn: TxnClient, ports: Ports) {
    this.txn = txn;
    this.cluster = new Cluster(ports, ["pd1:2379"], "transactional");
    this.backoff = new Backoff(ports, Infinity, undefined);
  }

  run(): Run {
    const { ports } = this.cluster;
    const tikv: Ports["transport"]["tikv"] = async (address, call, options) => {
      if (call.method === "KvScan" && !isBackupMark(call)) await this.beforeScan?.();
      return ports.transport.tikv(address, this.edit(call), options);
    };
    const own = { ...ports, transport: { ...ports.transport, tikv } };
    return {
      connect: (mode) => new Cluster(own, ["pd1:2379"], mode),
      digest: sha256,
      stop: new Ending(),
      timeoutMs: 10_000,
      concurrency: 1,
      gcTtlSeconds: this.gcTtlSeconds,
      sizes: { ...DEFAULT_SIZES, fileBytes: FILE_BYTES, feedBytes: 1000 },
      onPhase: () => undefined,
    };
  }

  /** Starts the log, does `work` once it has begun, and stops when it is exact after that. */
  async follow(work?: () => Promise<unknown>, fields: Partial<FollowRequest> = {}): Promise<void> {
    const run = this.run();
    let working: Promise<void> | undefined;
    let target: bigint | undefined;
    const workOnce = async (): Promise<void> => {
      await work?.();
      target = await this.txn.timestamp();
    };
    await followBackup(run, {
      directory: this.volume.directory("b"),
      bases: [],
      verify: false,
      mark: (this.#marks += 100n),
      flushIntervalMs: 0,
      onStatus({ timestamp, gaps }) {
        working ??= workOnce();
        working.catch(() => run.stop.abort());
        if (target !== undefined && timestamp > target && gaps === 0) run.stop.abort();
      },
      onGap: () => undefined,
      onRetry: () => undefined,
      ...fields,
    });
    await working;
  }

  /** One transaction. Returns a later timestamp. */
  async write(keys: number, value: string): Promise<bigint> {
    await this.txn.transaction(async (transaction) => {
      for (let i = 0; i < keys; i++) await transaction.put(`k${i}`, value);
    });
    return this.txn.timestamp();
  }

  async verify(): Promise<CheckedLog> {
    const [backup] = await openChain(this.volume.directory("b"), [], sha256);
    return checkLog(this.run(), backup, await logExtent(this.run(), backup));
  }

  /** What the backup gives for a time, and what the cluster does. */
  async compare(time: bigint): Promise<[string[], string[]]> {
    const chain = await openChain(this.volume.directory("b"), [], sha256);
    const [run, timestamp, scratch] = [this.run(), Timestamp(time), new Volume().directory("s")];
    const log = await logExtent(run, chain[0]);
    const point = await chainAt(run, { chain, log, timestamp, range: chain[0], scratch });
    const pairs = point.gaps.map(({ cause }): string => cause);
    for await (const chunk of readChain(point.chain, chain[0], sha256))
      for (const { key, value } of chunk) pairs.push(`${key}=${keyFromBytes(value!)}`);
    return [pairs, await pairsOf((await this.txn.snapshot(time)).scan({}))];
  }

  /** Moves the safe points as far as barriers allow. True if none held them. */
  async collect(): Promise<boolean> {
    const [{ placement }, backoff] = [this.cluster, this.backoff];
    const now = await placement.timestamp(backoff);
    const reached = await placement.advanceTransactions(backoff, now);
    return (await placement.advanceGarbage(backoff, reached)) === now;
  }

  sleep(ms: number): Promise<void> {
    return this.cluster.ports.clock.sleep(ms, undefined);
  }
}
