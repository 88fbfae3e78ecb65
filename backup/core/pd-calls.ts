/** What backup and restore ask of the placement driver: versions, a GC barrier and the oracle. */
import { EMPTY_KEY, type Key, prefixEnd } from "../../engine/base/bytes.ts";
import {
  allows,
  isTikvBuild,
  levelOfTag,
  OLDEST_LEVEL,
  tooOld,
} from "../../engine/base/features.ts";
import { physicalOf, type Timestamp } from "../../engine/base/timestamp.ts";
import * as pdpb from "../../engine/protocol/gen/pdpb.ts";
import { Backoff } from "../../client/core/calls/backoff.ts";
import type { Cluster } from "../../client/core/routing/cluster.ts";
import { ClientError } from "../../client/core/errors.ts";
import { deleteBarrier, setBarrier } from "../../client/core/pd/barriers.ts";
import { callPd, repeatUnlessRefused } from "../../client/core/pd/calls.ts";
import { eitherOf, Ending } from "../../client/core/calls/signals.ts";
import type { Scope } from "./manifest.ts";
import { BackupError, backoffOf, type Calling, refuse, type Run } from "./ports.ts";
import { isBarrierTooOld, isTooFarAhead } from "../../client/core/calls/error-texts.ts";
import { V1_WITH_TTL } from "../../engine/base/keyspace.ts";
import type { KeyRange } from "../../engine/base/range.ts";
import { GetAllKeyspacesRequest, KeyspaceState } from "../../engine/protocol/gen/keyspacepb.ts";

const PAGE_KEYSPACES = 256;
const RELEASE_WITHIN_MS = 3000;
const MAX_RENEWAL_MS = 60_000;

export interface ClusterInfo {
  readonly clusterId: bigint;
  readonly apiVersion: number;
  readonly stores: number;
  /** The stores are TiKV's, which have no feature level. */
  readonly isTikv: boolean;
  /** With API version 1 and `storage.enable-ttl`, the stores serve no transactions. */
  readonly isRawOnly: boolean;
  /** False if a store returns the entries of transactions to raw scans. */
  readonly separatesKinds: boolean;
  /** Names a store below `OLDEST_LEVEL`, if there is one. Such a cluster can only be backed up. */
  readonly tooOld: string | undefined;
  /** False if a store runs release 0.1.0, whose raw scans omit expiry times. */
  readonly isUpgraded: boolean;
  readonly hasChangeFeed: boolean;
  readonly hasExpiry: boolean;
  readonly hasStoreBackups: boolean;
  readonly hasBackupMarks: boolean;
}

export interface OracleMove {
  readonly check?: () => Promise<void>;
  /** Lifts PD's limit of 24 hours. */
  readonly allowFarAhead?: boolean;
}

export async function clusterInfo(run: Calling, cluster: Cluster): Promise<ClusterInfo> {
  const backoff = backoffOf(run, cluster);
  const { stores } = await callPd(cluster, backoff, "GetAllStores", (header) =>
    pdpb.GetAllStoresRequest.make({ header, excludeTombstoneStores: true }),
  );
  const older = stores.find(({ gitHash }) => levelOfTag(gitHash) < OLDEST_LEVEL);
  return {
    tooOld: older && tooOld(`store ${older.id}`, levelOfTag(older.gitHash)),
    clusterId: await cluster.placement.clusterId(backoff),
    apiVersion: stores.some(({ apiVersion }) => apiVersion === 2) ? 2 : 1,
    stores: stores.length,
    isTikv: stores.some(({ gitHash }) => isTikvBuild(gitHash)),
    isRawOnly: stores.some(({ apiVersion }) => apiVersion === V1_WITH_TTL),
    separatesKinds: stores.every(({ gitHash }) => allows(levelOfTag(gitHash), "separate_kinds")),
    isUpgraded: stores.every(({ gitHash }) => allows(levelOfTag(gitHash), "ingestion")),
    hasChangeFeed: stores.every(({ gitHash }) => allows(levelOfTag(gitHash), "change_feed")),
    hasStoreBackups: stores.every(({ gitHash }) => allows(levelOfTag(gitHash), "store_backups")),
    hasBackupMarks: stores.every(({ gitHash }) => allows(levelOfTag(gitHash), "backup_marks")),
    hasExpiry: stores.every(({ gitHash }) => allows(levelOfTag(gitHash), "expiry")),
  };
}

/** The keyspaces that have not been archived. */
export async function* keyspacesOf(
  run: Calling,
): AsyncGenerator<{ readonly id: number; readonly name: string; readonly isDisabled: boolean }> {
  const cluster = run.connect("transactional", undefined);
  for (let value = 0; ;) {
    const startKeyspace = { case: "startId", value } as const;
    const { keyspaces } = await callPd(
      cluster,
      backoffOf(run, cluster),
      "GetAllKeyspaces",
      (header) => GetAllKeyspacesRequest.make({ header, startKeyspace, limit: PAGE_KEYSPACES }),
    );
    for (const { name, state, keyspace } of keyspaces) {
      const id = typeof keyspace?.value === "number" ? keyspace.value : 0;
      if (state <= KeyspaceState.DISABLED)
        yield { id, name, isDisabled: state === KeyspaceState.DISABLED };
      value = id + 1;
    }
    if (keyspaces.length < PAGE_KEYSPACES) return;
  }
}

export const isTidbRange = ({ start, end }: KeyRange): boolean =>
  /^[mt]/.test(start) && end !== EMPTY_KEY && end <= prefixEnd(start[0] as Key);

/** On API V2, only TiDB's transactional keys lie outside the keyspaces. */
export function checkKeyspace({ apiVersion, isTikv }: ClusterInfo, scope: Scope): void {
  const { keyspace, mode } = scope;
  // TiKV does not tell PD its API version.
  if (isTikv && keyspace !== undefined)
    refuse(
      "the cluster is TiKV, whose keyspaces this command does not support: copy their keys with a client",
    );
  if (apiVersion === 1 && keyspace !== undefined) {
    refuse("API version mismatch: --keyspace needs API V2, but the cluster uses API V1");
  }
  if (apiVersion === 2 && keyspace === undefined && (mode === "raw" || !isTidbRange(scope))) {
    refuse("the cluster uses API V2: name a keyspace with --keyspace");
  }
}

/** A new timestamp above `floor`. Moves the oracle if it is behind, unless `check` rejects. */
export async function timestampAbove(
  run: Run,
  cluster: Cluster,
  floor: Timestamp,
  { check, allowFarAhead = false }: OracleMove = {},
): Promise<Timestamp> {
  const now = await cluster.placement.timestamp(backoffOf(run, cluster));
  if (now > floor) return now;
  await check?.();
  const maxTs = pdpb.Timestamp.make({ physical: physicalOf(floor) });
  const backoff = backoffOf(run, cluster);
  try {
    await callPd(cluster, backoff, "SyncMaxTS", (header) =>
      pdpb.SyncMaxTSRequest.make({ header, maxTs, skipCheck: true, allowFarAhead }),
    );
  } catch (error) {
    if (!(error instanceof ClientError) || error.reason !== "refused") throw error;
    if (!isTooFarAhead(error.message)) throw error;
    const remedy = "The cluster's time cannot be moved back: accept that with --allow-early-expiry";
    refuse(`the backup is from a clock that is ahead: ${error.message}. ${remedy}`);
  }
  return cluster.placement.timestamp(backoff);
}

/** Keeps the GC safe point at or below a timestamp. */
export class GcBarrier {
  readonly #run: Run;
  readonly #cluster: Cluster;
  readonly #id: string;
  #timestamp: bigint;

  constructor(run: Run, cluster: Cluster, id: string, timestamp: bigint) {
    this.#run = run;
    this.#cluster = cluster;
    this.#id = id;
    this.#timestamp = timestamp;
  }

  /**
   * Sets the barrier and renews it while `work` runs, each time if `isWanted`. It stays until
   * released or expired.
   */
  async holdDuring<T>(work: () => Promise<T>, isWanted: () => boolean = () => true): Promise<T> {
    if (isWanted()) await this.#set(backoffOf(this.#run, this.#cluster));
    const done = new Ending();
    const renewing = this.#renew(done, isWanted);
    try {
      return await work();
    } finally {
      done.abort();
      await renewing;
    }
  }

  /** Takes effect with the next renewal. */
  moveTo(timestamp: bigint): void {
    this.#timestamp = timestamp;
  }

  /** A barrier that cannot be removed expires. */
  async release(): Promise<void> {
    const cluster = this.#cluster;
    const backoff = new Backoff(cluster.ports, RELEASE_WITHIN_MS, undefined);
    await bestEffort(async () => {
      await repeatUnlessRefused(backoff, () => deleteBarrier(cluster.placement, backoff, this.#id));
    });
  }

  /** Failures are harmless, because a read or an ingestion below the safe point fails. */
  async #renew(done: Ending, isWanted: () => boolean): Promise<void> {
    const { ports } = this.#cluster;
    const { gcTtlSeconds, timeoutMs, stop } = this.#run;
    const signal = eitherOf(done, stop);
    // The clock of a closed client does not sleep.
    while (!signal.aborted && ports.closed?.aborted !== true) {
      await ports.clock.sleep(Math.min((gcTtlSeconds * 1000) / 4, MAX_RENEWAL_MS), signal);
      if (isWanted()) await bestEffort(() => this.#set(new Backoff(ports, timeoutMs, signal)));
    }
  }

  async #set(backoff: Backoff): Promise<void> {
    const barrier = {
      id: this.#id,
      timestamp: this.#timestamp,
      ttlSeconds: this.#run.gcTtlSeconds,
    };
    await repeatUnlessRefused(backoff, async () => {
      const attempt = await setBarrier(this.#cluster.placement, backoff, barrier);
      if (!attempt.ok && isBarrierTooOld(attempt.problem))
        throw new BackupError("expired", attempt.problem);
      return attempt;
    });
  }
}

/** Ignores the failures that a cluster can cause. */
export async function bestEffort(work: () => Promise<void>): Promise<void> {
  try {
    await work();
  } catch (error) {
    if (!(error instanceof ClientError || error instanceof BackupError)) throw error;
  }
}
