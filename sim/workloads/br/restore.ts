/** The restore of one range as BR drives it: region by region, download and ingest. */
import { EMPTY_KEY, Key } from "../../../engine/base/bytes.ts";
import { userRangeOf } from "../../../backup/core/br/keys.ts";
import type { Cluster } from "../../../client/core/routing/cluster.ts";
import { encodeKey } from "../../../engine/mvcc/keys.ts";
import type { CipherInfo, File, StorageBackend } from "../../../engine/protocol/gen/brpb.ts";
import {
  DownloadRequest,
  DownloadRequestType,
  RewriteRule,
  SSTMeta,
} from "../../../engine/protocol/gen/import_sstpb.ts";
import type { Region } from "../../../engine/protocol/gen/metapb.ts";
import { below, shuffled } from "../../base/random.ts";
import { contextOf } from "../../cluster/replicas.ts";
import { REQUEST_SENT } from "../../kernel/events.ts";
import { emit } from "../../kernel/run-state.ts";
import { backoffOf } from "../calls.ts";
import type { StoreServices } from "./services.ts";

export const storageAt = (path: string): StorageBackend => ({
  backend: { case: "local", value: { path } },
});
/** Encoding ends a key with this many bytes if its length is a multiple of 8. */
const PADDING_BYTES = 9;

export interface Restore {
  /** The directory of the backup. */
  readonly path: string;
  /** The prefix's length is a multiple of 8, so that it can be put before encoded keys too. */
  readonly prefix: Key;
  /** As `br restore txn` does it: with encoded keys, and a call for each file. */
  readonly isTxnStyle: boolean;
  readonly newTimestamp: bigint;
  readonly cipherInfo: CipherInfo | undefined;
}

export class Restorer {
  readonly #cluster: Cluster;
  readonly #services: StoreServices;
  #downloads = 0;

  constructor(cluster: Cluster, services: StoreServices) {
    this.#cluster = cluster;
    this.#services = services;
  }

  /** False if it must be repeated. */
  async restore(restore: Restore, files: readonly File[]): Promise<boolean> {
    const end = restore.prefix + files[0]!.endKey;
    for (let from = Key(restore.prefix + files[0]!.startKey); from !== EMPTY_KEY && from < end;) {
      const backoff = backoffOf(this.#cluster);
      const { region, leader } =
        (await this.#cluster.placement.region(backoff, encodeKey(from))) ?? {};
      if (region === undefined || leader === undefined) return false;
      const ssts: SSTMeta[] = [];
      for (const file of shuffled(this.#services.random, files)) {
        ssts.push(await this.#download(restore, region, file));
      }
      // Followers must be able to ingest the files after an election.
      const peers = below(this.#services.random, 4) === 0 ? region.peers : [];
      for (const group of restore.isTxnStyle ? ssts.map((sst) => [sst]) : [ssts]) {
        let isIngested = false;
        for (const peer of [...peers, leader]) {
          const request = { context: contextOf(region, peer), ssts: group };
          isIngested ||= await this.#services.call(peer.storeId, async ({ restores }, signal) => {
            return restores.serves(request) && !(await restores.ingest(request, signal)).error;
          });
        }
        if (!isIngested) return false;
      }
      from = userRangeOf(region, false).end;
    }
    return true;
  }

  async #download(restore: Restore, region: Region, file: File): Promise<SSTMeta> {
    const { prefix, isTxnStyle, newTimestamp, cipherInfo } = restore;
    const newKeyPrefix = isTxnStyle ? Key(encodeKey(prefix).slice(0, -PADDING_BYTES)) : prefix;
    const bounds = userRangeOf(region, isTxnStyle);
    const openEnd = Key(newKeyPrefix + "\xff".repeat(10));
    const sst = SSTMeta.make({
      uuid: Key(`br ${this.#services.node}/${(this.#downloads += 1)}`.padEnd(16)),
      range: {
        start: bounds.start > newKeyPrefix ? bounds.start : newKeyPrefix,
        end: bounds.end !== EMPTY_KEY && bounds.end < openEnd ? bounds.end : openEnd,
      },
      cfName: file.cf,
      length: file.size,
      cipherIv: file.cipherIv,
      regionId: region.id,
      regionEpoch: region.regionEpoch,
    });
    const request = DownloadRequest.make({
      sst,
      name: file.name,
      rewriteRule: RewriteRule.make({ newKeyPrefix, newTimestamp }),
      storageBackend: storageAt(restore.path),
      isRawKv: isTxnStyle,
      cipherInfo,
      requestType: isTxnStyle ? DownloadRequestType.Legacy : DownloadRequestType.Keyspace,
    });
    const limit = { speedLimit: 1_000_000n, ttlSeconds: 1n };
    emit(this.#services.world, REQUEST_SENT, { method: "SetDownloadSpeedLimit", request: limit });
    emit(this.#services.world, REQUEST_SENT, { method: "Download", request });
    // Unlike BR, it goes on without the replicas that are down.
    const isUp = (storeId: number): boolean =>
      this.#services.world.stores.some(({ id, state }) => id === storeId && state !== undefined);
    for (const { storeId } of region.peers) {
      if (!isUp(storeId)) continue;
      await this.#services.call(storeId, ({ restores: { downloads } }) => {
        downloads.setSpeedLimit(limit);
        return Promise.resolve(downloads.download(request));
      });
    }
    return sst;
  }
}
