/**
 * `backup.Backup/backup`: saves the requested ranges, as far as this store leads them. It reads
 * them by ordinary scans, page by page. BR asks again for whatever no response has covered.
 */
import { EMPTY_KEY, type Key, keyAfter } from "../../../engine/base/bytes.ts";
import { isEmptyRange, type KeyRange, within } from "../../../engine/base/range.ts";
import { MAX_TIMESTAMP } from "../../../engine/base/timestamp.ts";
import * as idMap from "../../../engine/base/id-map.ts";
import * as tree from "../../../engine/base/tree.ts";
import type { Signal } from "../../../client/core/ports.ts";
import { encodeBound } from "../../../engine/mvcc/keys.ts";
import {
  type BackupRequest,
  BackupResponse,
  type Error as Failure,
} from "../../../engine/protocol/gen/brpb.ts";
import * as rpc from "../../../engine/protocol/gen/kvrpcpb.ts";
import { INVALID_ARGUMENT, UNAVAILABLE } from "../../../engine/protocol/status.ts";
import { isLeader } from "../../../engine/raft/query.ts";
import { epochOf } from "../../../engine/region/descriptor.ts";
import type { Replica } from "../../../engine/region/replica.ts";
import type { StoreState } from "../../../engine/store/state.ts";
import { BACKUP_SOURCE } from "../../../engine/protocol/request-source.ts";
import { cipherOf } from "./cipher.ts";
import { FILE_COPIES } from "./file-admission.ts";
import { FileSet } from "./file-set.ts";
import { apiVersionFor, userRangeOf } from "./keys.ts";
import { type InTurn, inTurns, RateLimiter, type Slots } from "./limiters.ts";
import { type BrConfig, BrError, type BrPorts, checkSignal } from "./ports.ts";
import type { ExternalStorage } from "./ports.ts";

/** BR repeats a failed call for ever. It gives up at a store's eleventh response with an error. */
const FATAL_RESPONSES = 11;
/** BR resolves the locks that it is told of, and only those. */
const MAX_LOCKS = 256;
const PAGE_PAIRS = 4096;
const BUSY_RETRIES = 50;
const BUSY_PAUSE_MS = 100;
/** Ranges after which the store's other work gets a turn, if none of them was read. */
const RANGES_PER_TURN = 256;

/** Resolves when the client can take another response. */
export type Respond = (response: BackupResponse) => Promise<void>;

export class BackupService {
  readonly #ports: BrPorts;
  readonly #config: BrConfig;
  readonly #inTurn: InTurn;

  /** `memory` has the bytes that all backups and restores of the store share. */
  constructor(ports: BrPorts, config: BrConfig, memory: Slots) {
    this.#ports = ports;
    this.#config = config;
    this.#inTurn = inTurns(config.backupThreads, memory, FILE_COPIES * config.fileBytes);
  }

  /** Rejects with a `BrError`, after it has told BR to give up if another try cannot help. */
  async backup(request: BackupRequest, respond: Respond, signal: Signal): Promise<void> {
    const { identity } = this.#ports.store.state();
    if (identity === undefined) throw new BrError(UNAVAILABLE, "the store is starting");
    if (request.clusterId !== 0n && request.clusterId !== identity.cluster) {
      const value = { current: identity.cluster, request: request.clusterId };
      const msg = `the request is for cluster ${value.request}, this is ${value.current}`;
      return respond(
        BackupResponse.make({ error: { msg, detail: { case: "clusterIdError", value } } }),
      );
    }
    try {
      await new Backup(this.#ports, this.#config, request, respond, signal).run(this.#inTurn);
    } catch (error) {
      if (error instanceof BrError && error.code !== UNAVAILABLE && !signal.aborted) {
        const response = BackupResponse.make({ error: { msg: error.message, detail: undefined } });
        for (let i = 0; i < FATAL_RESPONSES; i++) await respond(response);
      }
      throw error;
    }
  }
}

interface Page {
  readonly pairs: readonly rpc.KvPair[];
  readonly hasMore: boolean;
  /** What BR can cure: locks and region errors. */
  readonly failures: readonly Failure[];
}

class Backup {
  readonly #ports: BrPorts;
  readonly #config: BrConfig;
  readonly #request: BackupRequest;
  readonly #respond: Respond;
  readonly #signal: Signal;
  readonly #storage: ExternalStorage;
  readonly #limiter: RateLimiter;
  readonly #apiVersion: rpc.APIVersion;

  constructor(
    ports: BrPorts,
    config: BrConfig,
    request: BackupRequest,
    respond: Respond,
    signal: Signal,
  ) {
    this.#ports = ports;
    this.#config = config;
    this.#request = request;
    this.#respond = respond;
    this.#signal = signal;
    this.#apiVersion = apiVersionOf(ports.store.state());
    const problem = problemOf(request, this.#apiVersion);
    if (problem !== undefined) throw new BrError(INVALID_ARGUMENT, problem);
    cipherOf(request.cipherInfo);
    this.#storage = ports.storage(request.storageBackend, signal);
    this.#limiter = new RateLimiter(ports.clock);
  }

  async run(inTurn: InTurn): Promise<void> {
    const { isRawKv, replicaRead } = this.#request;
    let visited = 0;
    for (const range of rangesOf(this.#request)) {
      const stored = isRawKv
        ? range
        : { start: encodeBound(range.start), end: encodeBound(range.end) };
      for (let from: Key | undefined = stored.start; from !== undefined;) {
        if ((visited += 1) % RANGES_PER_TURN === 0) await this.#ports.clock.sleep(0, this.#signal);
        checkSignal(this.#signal);
        const replica = firstReplicaIn(this.#ports.store.state(), { start: from, end: stored.end });
        if (replica === undefined) break;
        const { region, raft } = replica;
        const isServed = replicaRead || isLeader(raft);
        let rest = isServed ? within(range, userRangeOf(region, isRawKv)) : undefined;
        while (rest !== undefined && !isEmptyRange(rest)) {
          rest = await this.#saveNext(inTurn, replica, rest);
        }
        from = region.endKey === EMPTY_KEY ? undefined : region.endKey;
      }
    }
  }

  /** Saves and reports the start of `range`. Returns the rest, unless it is done or has failed. */
  async #saveNext(
    inTurn: InTurn,
    replica: Replica,
    range: KeyRange,
  ): Promise<KeyRange | undefined> {
    const responses = await inTurn(this.#signal, () => this.#save(replica, range));
    for (const response of responses) await this.#respond(response);
    const { error, endKey, files } = responses[0]!;
    const bytes = files.reduce((sum, { size }) => sum + size, 0);
    await this.#limiter.consume(bytes, this.#request.rateLimit, this.#signal);
    return error !== undefined || endKey === range.end ? undefined : { ...range, start: endKey };
  }

  async #save(replica: Replica, range: KeyRange): Promise<readonly BackupResponse[]> {
    const request = this.#request;
    const apiVersion = this.#apiVersion;
    const set = new FileSet(this.#ports.codecs);
    let { start: from, end } = range;
    for (let hasMore = true; hasMore;) {
      const page = await this.#scan(replica, { start: from, end });
      if (page.failures.length > 0) {
        const bounds = { startKey: range.start, endKey: range.end, apiVersion };
        return page.failures.map((error) => BackupResponse.make({ ...bounds, error }));
      }
      ({ hasMore } = page);
      for (const pair of page.pairs) {
        // BR splits regions at the ends of files, so these are keys and not the bounds after them.
        if (set.bytes >= this.#config.fileBytes) {
          [end, hasMore] = [pair.key, false];
          break;
        }
        if (request.isRawKv) set.addRaw(pair, apiVersion === rpc.APIVersion.V1TTL);
        else set.addVersion(pair);
      }
      if (hasMore) from = keyAfter(page.pairs.at(-1)!.key);
      hasMore &&= from !== end;
    }
    const { region, peer } = replica;
    const prefix = `${peer.storeId}/${region.id}_${epochOf(region).version}`;
    const files = await set.save(this.#ports, this.#storage, request, prefix, { ...range, end });
    return [BackupResponse.make({ startKey: range.start, endKey: end, files, apiVersion })];
  }

  async #scan(replica: Replica, range: KeyRange): Promise<Page> {
    for (let tries = 1; ; tries++) {
      checkSignal(this.#signal);
      const response = await this.#ask(replica, range);
      const { regionError: value, hasMore } = response;
      if (value === undefined) {
        const pairs = "kvs" in response ? response.kvs : response.pairs;
        const errors = [
          "error" in response ? response.error : undefined,
          ...pairs.map(({ error }) => error),
        ];
        const failures = errors.filter((error) => error !== undefined).slice(0, MAX_LOCKS);
        const isFull = hasMore || pairs.length === PAGE_PAIRS;
        return { pairs, hasMore: isFull && pairs.length > 0, failures: failures.map(lockFailure) };
      }
      if (value.serverIsBusy === undefined || tries === BUSY_RETRIES) {
        const failure = { msg: value.message, detail: { case: "regionError", value } } as const;
        return { pairs: [], hasMore: false, failures: [failure] };
      }
      await this.#ports.clock.sleep(BUSY_PAUSE_MS, this.#signal);
    }
  }

  #ask(
    { region, peer }: Replica,
    { start: startKey, end: endKey }: KeyRange,
  ): Promise<rpc.ScanResponse | rpc.RawScanResponse> {
    const { isRawKv, replicaRead, startVersion, endVersion, context: given } = this.#request;
    const context = rpc.Context.make({
      regionId: region.id,
      regionEpoch: region.regionEpoch,
      peer,
      replicaRead,
      requestSource: BACKUP_SOURCE,
      resolvedLocks: given?.resolvedLocks ?? [],
      apiVersion: apiVersionFor(this.#ports.store.state(), startKey),
    });
    const page = {
      context,
      startKey,
      endKey,
      limit: PAGE_PAIRS,
      pageBytes: this.#config.pageBytes,
    };
    const versions = { version: endVersion, withTimestamps: true, changedAfter: startVersion };
    return this.#ports.store.call(
      isRawKv
        ? { method: "RawScan", request: rpc.RawScanRequest.make({ ...page, withExpiry: true }) }
        : { method: "KvScan", request: rpc.ScanRequest.make({ ...page, ...versions }) },
    ) as Promise<rpc.ScanResponse | rpc.RawScanResponse>;
  }
}

/** Throws for any other error than a lock. */
function lockFailure(value: rpc.KeyError): Failure {
  if (value.locked !== undefined)
    return { msg: "key is locked", detail: { case: "kvError", value } };
  throw new BrError(INVALID_ARGUMENT, value.abort || value.retryable);
}

function apiVersionOf({ config }: StoreState): rpc.APIVersion {
  const { apiV2, ttlEnabled } = config.region.raw;
  if (apiV2 === true) return rpc.APIVersion.V2;
  return ttlEnabled ? rpc.APIVersion.V1TTL : rpc.APIVersion.V1;
}

function problemOf(request: BackupRequest, apiVersion: rpc.APIVersion): string | undefined {
  const { startVersion, endVersion, cf } = request;
  if (request.mode !== 0) return "only backups that scan are supported";
  if (!request.isRawKv) {
    if (endVersion === 0n || endVersion === MAX_TIMESTAMP) return "end_version must be a timestamp";
    return startVersion > endVersion ? "start_version is above end_version" : undefined;
  }
  if (apiVersion === rpc.APIVersion.V2 || request.dstApiVersion === rpc.APIVersion.V2) {
    return "BR's raw backups of API V2 are not supported: use `rutile backup --raw`";
  }
  if (cf === "" || cf === "default") return undefined;
  return "BR's raw backups are supported only for the column family default";
}

function rangesOf(request: BackupRequest): readonly KeyRange[] {
  const listed = [request, ...request.sortedSubRangesGroups].flatMap(({ subRanges }) => subRanges);
  const ranges = listed.length > 0 ? listed : [request];
  return ranges.map(({ startKey, endKey }) => ({ start: startKey, end: endKey }));
}

function firstReplicaIn({ replicas }: StoreState, range: KeyRange): Replica | undefined {
  if (isEmptyRange(range)) return undefined;
  const replicaOf = (id: number | undefined): Replica | undefined =>
    id === undefined ? undefined : idMap.get(replicas.byId, id);
  const before = replicaOf(tree.floor(replicas.byStart, range.start));
  const end = before?.region.endKey;
  if (end !== undefined && (end === EMPTY_KEY || end > range.start)) return before;
  const [next] = tree.entries(replicas.byStart, range.start, range.end);
  return replicaOf(next?.[1]);
}
