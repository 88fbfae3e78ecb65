/**
 * `MultiIngest` of downloaded files. The leader joins each `write` file with its `default` file,
 * and stages the versions in its store. Only when all files have been read are they ingested.
 *
 * `br restore txn` ingests the two files in separate calls, in either order. The call for the
 * `write` file therefore finds the other by its name, and the call for that one does nothing.
 */
import { EMPTY_BYTES, EMPTY_KEY } from "../../../engine/base/bytes.ts";
import * as idMap from "../../../engine/base/id-map.ts";
import type { Signal } from "../../../client/core/ports.ts";
import type { Error as RegionError } from "../../../engine/protocol/gen/errorpb.ts";
import {
  type IngestResponse,
  type MultiIngestRequest,
  SSTMeta,
  WriteBatch,
} from "../../../engine/protocol/gen/import_sstpb.ts";
import * as rpc from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { Region } from "../../../engine/protocol/gen/metapb.ts";
import { INVALID_ARGUMENT, UNAVAILABLE } from "../../../engine/protocol/status.ts";
import { isLeader, leader } from "../../../engine/raft/query.ts";
import { epochOf, peerById } from "../../../engine/region/descriptor.ts";
import { epochNotMatch, notLeader, regionNotFound } from "../../../engine/region/errors.ts";
import { cipherOf } from "./cipher.ts";
import { type Download, Downloads } from "./downloads.ts";
import { FILE_COPIES } from "./file-admission.ts";
import { apiVersionFor } from "./keys.ts";
import { type InTurn, inTurns, type Slots } from "./limiters.ts";
import { LocalStream } from "./local-stream.ts";
import { type BrConfig, BrError, type BrPorts, checkSignal } from "./ports.ts";
import { Preflight } from "./preflight.ts";
import { rawPairsOf, versionsOf } from "./records.ts";
import type { SstReader } from "./sst/reader.ts";

/** BR would download the files again after `ServerIsBusy`, so the store waits in its place. */
const BUSY_RETRIES = 120;
const BUSY_PAUSE_MS = 500;

export class RestoreService {
  readonly downloads: Downloads;
  readonly #ports: BrPorts;
  readonly #config: BrConfig;
  readonly #inTurn: InTurn;
  readonly #preflight: Preflight;

  /** `memory` has the bytes that all backups and restores of the store share. */
  constructor(ports: BrPorts, config: BrConfig, memory: Slots) {
    this.#ports = ports;
    this.#config = config;
    // An ingestion holds a chunk of a `write` file and one of a `default` file.
    this.#inTurn = inTurns(config.importThreads, memory, 2 * FILE_COPIES * config.chunkBytes);
    this.downloads = new Downloads(ports, config.chunkBytes);
    this.#preflight = new Preflight(ports, this.downloads, config.verifyBytes);
  }

  /** False if the request is for the store itself, which has the uploads of `Write`. */
  serves({ ssts }: MultiIngestRequest): boolean {
    return ssts.length > 0 && ssts.every(({ uuid }) => this.downloads.get(uuid) !== undefined);
  }

  /** For a request that it `serves`. Rejects with a `BrError`. */
  async ingest({ context, ssts }: MultiIngestRequest, signal: Signal): Promise<IngestResponse> {
    if (context === undefined) throw new BrError(INVALID_ARGUMENT, "the request has no context");
    // BR knows the API version of the files, and sends it only now.
    const files = ssts.map(({ uuid, apiVersion }): Download => {
      const download = this.downloads.get(uuid)!;
      return { ...download, sst: { ...download.sst, apiVersion } };
    });
    const found = this.#regionOf(context, files);
    if (!("peers" in found)) return { error: found };
    await this.#preflight.verify(files[0]!, signal);
    const error = await this.#inTurn(signal, async () => {
      const region = this.#regionOf(context, files);
      if (!("peers" in region)) return region;
      const ingestion = { context, region, signal };
      for (const file of files.filter(({ sst }) => sst.cfName === "default")) {
        const failure = (await this.#isRaw(file, signal))
          ? await this.#putRaw(ingestion, file)
          : undefined;
        if (failure !== undefined) return failure;
      }
      const staged = await this.#stage(ingestion, files);
      if (staged.length === 0) return undefined;
      const prefix = files[0]!.rewriteRule?.newKeyPrefix || region.startKey;
      const apiVersion = apiVersionFor(this.#ports.store.state(), prefix);
      const request = { context: { ...context, apiVersion }, ssts: staged };
      return this.#untilAdmitted(signal, async () => {
        const call = { method: "MultiIngest", request } as const;
        const { response } = await new LocalStream(this.#ports.store, call, signal).reply();
        return (response as IngestResponse).error;
      });
    });
    return { error };
  }

  /** Saves reading files in vain. The store checks the context again. */
  #regionOf(
    { regionId, regionEpoch }: rpc.Context,
    files: readonly Download[],
  ): Region | RegionError {
    const replica = idMap.get(this.#ports.store.state().replicas.byId, regionId);
    if (replica === undefined) return regionNotFound(regionId);
    const { region, raft } = replica;
    if (!isLeader(raft)) {
      const id = leader(raft);
      return notLeader(regionId, id === undefined ? undefined : peerById(region, id));
    }
    const { version } = epochOf(region);
    const isCurrent = [{ regionId, regionEpoch }, ...files.map(({ sst }) => sst)].every(
      (given) => given.regionId === region.id && given.regionEpoch?.version === version,
    );
    return isCurrent ? region : epochNotMatch([region]);
  }

  /** Files that continue each other share an upload. */
  async #stage(
    { region, signal }: Ingestion,
    files: readonly Download[],
  ): Promise<readonly SSTMeta[]> {
    const staged: SSTMeta[] = [];
    let upload: LocalStream | undefined;
    let lastKey = EMPTY_KEY;
    const finish = async (): Promise<void> => {
      await upload?.send({ event: "half_closed" });
      await upload?.reply();
    };
    try {
      for (const file of files.filter(({ sst }) => sst.cfName === "write").sort(byNewPrefix)) {
        const writes = await this.downloads.open(file, signal);
        const values = await this.#valuesOf(file, files, signal);
        for await (const pairs of versionsOf(
          file,
          region,
          writes,
          values,
          this.#config.pageBytes,
        )) {
          if (upload === undefined || pairs[0]!.key <= lastKey) {
            await finish();
            const { id: regionId, regionEpoch } = region;
            const value = SSTMeta.make({ uuid: file.sst.uuid, regionId, regionEpoch });
            const request = { chunk: { case: "meta", value } } as const;
            upload = new LocalStream(this.#ports.store, { method: "Write", request }, signal);
            staged.push(value);
          }
          const chunk = {
            case: "batch",
            value: WriteBatch.make({ pairs, commitTs: pairs[0]!.commitTs }),
          } as const;
          await upload.send({ event: "message", call: { method: "Write", request: { chunk } } });
          lastKey = pairs.at(-1)!.key;
        }
      }
      await finish();
      return staged;
    } finally {
      upload?.cancel();
    }
  }

  /** The `default` file of a `write` file, if it has one. */
  async #valuesOf(
    file: Download,
    files: readonly Download[],
    signal: Signal,
  ): Promise<SstReader | undefined> {
    const name = file.name.replace(/write\.sst$/, "default.sst");
    if (name === file.name) return undefined;
    const named = files.find((other) => other.name === name);
    if (named !== undefined) return this.downloads.open(named, signal);
    if (!file.isRawKv || !(await this.#exists(name, file, signal))) return undefined;
    const unencrypted = { ...file, name, sst: { ...file.sst, length: 0, cipherIv: EMPTY_BYTES } };
    const sibling = cipherOf(file.cipherInfo) ? this.downloads.find(name, file) : unencrypted;
    if (sibling !== undefined) return this.downloads.open(sibling, signal);
    throw new BrError(UNAVAILABLE, `${name} is encrypted, and has not been downloaded yet`);
  }

  /** BR marks the files of `restore txn` as raw too, but a raw backup has no `write` files. */
  async #isRaw(file: Download, signal: Signal): Promise<boolean> {
    if (!file.isRawKv) return false;
    const name = file.name.replace(/default\.sst$/, "write.sst");
    return name === file.name || !(await this.#exists(name, file, signal));
  }

  async #exists(name: string, { storageBackend }: Download, signal: Signal): Promise<boolean> {
    return (await this.#ports.storage(storageBackend, signal).read(name, 1)) !== undefined;
  }

  async #putRaw(ingestion: Ingestion, file: Download): Promise<RegionError | undefined> {
    const { context, region, signal } = ingestion;
    const { store, clock } = this.#ports;
    const { apiV2, ttlEnabled } = store.state().config.region.raw;
    const reader: SstReader = await this.downloads.open(file, signal);
    const hasTtl = file.sst.apiVersion === rpc.APIVersion.V1TTL;
    if (apiV2 === true || file.sst.apiVersion === rpc.APIVersion.V2) {
      throw new BrError(INVALID_ARGUMENT, `${file.name} is not supported: raw data with API V2`);
    }
    // Older versions of TiKV do not mark files with expiry times, so the store's setting must
    // agree.
    if (hasTtl !== ttlEnabled) {
      const version = rpc.APIVersionName(file.sst.apiVersion);
      reader.unsupported(`API version ${version}, which needs storage.enable-ttl = ${hasTtl}`);
    }
    const batches = (): AsyncIterable<rpc.KvPair[]> =>
      rawPairsOf(file, region, reader, hasTtl, this.#config.pageBytes);
    // Raw pairs are not staged, so a first pass must find whatever is malformed.
    for await (const _ of batches()) await clock.sleep(0, signal);
    for await (const pairs of batches()) {
      const request = rpc.RawBatchPutRequest.make({ context, pairs });
      const failure = await this.#untilAdmitted(signal, async () => {
        const response = await store.call({ method: "RawBatchPut", request });
        const { regionError, error } = response as rpc.RawBatchPutResponse;
        if (error !== "") throw new BrError(INVALID_ARGUMENT, `${file.name}: ${error}`);
        return regionError;
      });
      if (failure !== undefined) return failure;
    }
    return undefined;
  }

  async #untilAdmitted(
    signal: Signal,
    attempt: () => Promise<RegionError | undefined>,
  ): Promise<RegionError | undefined> {
    for (let tries = 1; ; tries++) {
      checkSignal(signal);
      const error = await attempt();
      if (error?.serverIsBusy === undefined || tries === BUSY_RETRIES) return error;
      await this.#ports.clock.sleep(BUSY_PAUSE_MS, signal);
    }
  }
}

interface Ingestion {
  readonly context: rpc.Context;
  readonly region: Region;
  readonly signal: Signal;
}

function byNewPrefix(one: Download, other: Download): number {
  const [a = "", b = ""] = [one, other].map(({ rewriteRule }) => rewriteRule?.newKeyPrefix);
  return a < b ? -1 : a > b ? 1 : 0;
}
