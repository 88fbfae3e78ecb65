/** A store in this process, and the calls that BR makes to it. */
import { randomBytes } from "node:crypto";
import * as assert from "uvu/assert";
import { waitFor } from "../../../bench/cluster/processes.ts";
import { EMPTY_KEY, keyFromBytes } from "../../../engine/base/bytes.ts";
import { encodeKey } from "../../../engine/mvcc/keys.ts";
import {
  BackupRequest,
  type BackupResponse,
  type File,
} from "../../../engine/protocol/gen/brpb.ts";
import type { StorageBackend } from "../../../engine/protocol/gen/brpb.ts";
import { DownloadRequest, SSTMeta } from "../../../engine/protocol/gen/import_sstpb.ts";
import { Context } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { GetRegionRequest, RequestHeader } from "../../../engine/protocol/gen/pdpb.ts";
import { BACKUP_SERVICE, IMPORT_SERVICE, PD_SERVICE } from "../../../engine/protocol/services.ts";
import type { TikvFile } from "../../../server/config/tikv.ts";
import { createGrpcClient } from "../../../runtime/grpc/client.ts";
import { afterRun } from "../../harness.ts";
import { startSmallCluster } from "../server/small-cluster.ts";

export const local = (path: string): StorageBackend => ({
  backend: { case: "local", value: { path } },
});

export interface BrStore {
  readonly pd: string;
  readonly statusAddress: string;
  readonly backup: (fields: Partial<BackupRequest>) => Promise<readonly BackupResponse[]>;
  /** Downloads and ingests the files in the region of their new prefix. Returns any failure. */
  readonly restore: (
    files: readonly File[],
    fields: Partial<DownloadRequest>,
    meta?: Partial<SSTMeta>,
  ) => Promise<string | undefined>;
}

export async function startBrStore(tikv: TikvFile): Promise<BrStore> {
  const cluster = await startSmallCluster({ tikv });
  const { addr = "", "status-addr": statusAddress = "" } = cluster.store.endpoints;
  const [store, pd] = [createGrpcClient(addr), createGrpcClient(cluster.pd)];
  afterRun(() => (store.close(), pd.close(), cluster.stop()));
  let context = Context.make();
  const locate = async (regionKey = EMPTY_KEY): Promise<boolean> => {
    const members = await pd.unary(PD_SERVICE.methods.GetMembers, { header: undefined });
    if (!members.ok) return false;
    const header = RequestHeader.make({ clusterId: members.response.header!.clusterId });
    const found = await pd.unary(
      PD_SERVICE.methods.GetRegion,
      GetRegionRequest.make({ header, regionKey }),
    );
    const { region, leader: peer } = found.ok ? found.response : {};
    context = Context.make({ regionId: region?.id ?? 0, regionEpoch: region?.regionEpoch, peer });
    return (peer?.id ?? 0) !== 0;
  };
  await waitFor("the first region has a leader", 60_000, () => locate());
  return {
    pd: cluster.pd,
    statusAddress,
    backup: (fields) =>
      new Promise((resolve) => {
        const responses: BackupResponse[] = [];
        const message = (response: BackupResponse): void => void responses.push(response);
        store
          .stream(BACKUP_SERVICE.methods.backup, { message, ended: () => resolve(responses) })
          .send(BackupRequest.make(fields));
      }),
    async restore(files, fields, meta) {
      await locate(encodeKey(fields.rewriteRule?.newKeyPrefix ?? EMPTY_KEY));
      const { regionId, regionEpoch } = context;
      const ssts: SSTMeta[] = [];
      for (const { name, cf: cfName, size: length, cipherIv } of files) {
        const uuid = keyFromBytes(randomBytes(16));
        const range = { start: EMPTY_KEY, end: EMPTY_KEY };
        const sst = SSTMeta.make({
          uuid,
          range,
          cfName,
          length,
          cipherIv,
          regionId,
          regionEpoch,
          ...meta,
        });
        const request = DownloadRequest.make({ ...fields, name, sst });
        const downloaded = await store.unary(IMPORT_SERVICE.methods.Download, request);
        if (!downloaded.ok) return `Download: ${downloaded.message}`;
        assert.is(downloaded.response.error, undefined);
        ssts.push(sst);
      }
      const ingested = await store.unary(IMPORT_SERVICE.methods.MultiIngest, { context, ssts });
      return ingested.ok ? ingested.response.error?.message : `MultiIngest: ${ingested.message}`;
    },
  };
}
