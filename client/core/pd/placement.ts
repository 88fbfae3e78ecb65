/**
 * The client's connection to PD: it follows the leader, and asks it for regions, stores and
 * timestamps.
 */
import { type Key, keyAfter } from "../../../engine/base/bytes.ts";
import { allows, type Feature } from "../../../engine/base/features.ts";
import {
  type Peer,
  type Region,
  type Store,
  StoreState,
} from "../../../engine/protocol/gen/metapb.ts";
import {
  AdvanceGCSafePointRequest,
  AdvanceTxnSafePointRequest,
  BatchScanRegionsRequest,
  GetGCSafePointRequest,
  GetGCStateRequest,
  GetRegionRequest,
  GetStoreRequest,
  RequestHeader,
  type ResponseHeader,
  TsoRequest,
  ErrorType,
  type KeyspaceScope,
} from "../../../engine/protocol/gen/pdpb.ts";
import { BUILT_IN_COLLECTOR, checkedSafePoint } from "../../../engine/protocol/collector.ts";
import type { PdCall, PdReply, TikvCall } from "../../../engine/protocol/services.ts";
import { PERMISSION_DENIED, UNIMPLEMENTED } from "../../../engine/protocol/status.ts";
import { composeTimestamp, physicalOf, Timestamp } from "../../../engine/base/timestamp.ts";
import type { Backoff } from "../calls/backoff.ts";
import { ClientError } from "../errors.ts";
import { LeaderFinder } from "./leader-finder.ts";
import { LeastTimestamps } from "./least-timestamps.ts";
import { OracleClock } from "./oracle-clock.ts";
import type { SafePoints } from "./safe-points.ts";
import type { Ports } from "../ports.ts";
import { SharedLookups } from "../calls/shared-lookups.ts";
import { KeyspaceState, KeyspaceStateName } from "../../../engine/protocol/gen/keyspacepb.ts";
import { isUnknownStore } from "../calls/error-texts.ts";

const CALL_WITHIN_MS = 3000;
/** TiDB keeps versions for at least ten minutes. Stores that keep them for less refuse the read. */
const YOUNG_MS = 300_000;
export type ReplyTo<M extends PdCall["method"]> = Extract<
  PdReply,
  { readonly method: M }
>["response"];

type Method = PdCall["method"];

/** A placement driver answers these also before it has a store. */
const BEFORE_BOOTSTRAP: ReadonlySet<Method> = new Set<Method>(["Tso", "LoadKeyspace"]);

/** Addresses of members, or the finder of another client on the same ports. */
export type Endpoints = readonly string[] | LeaderFinder;

export type Attempt<Response> =
  | { readonly ok: true; readonly response: Response }
  /** `problem` is for error messages. `code` is the gRPC status, if there was one. */
  | {
      readonly ok: false;
      readonly problem: string;
      readonly code: number;
      readonly type: ErrorType;
    };

/** A region as the placement driver knows it. */
export interface RegionRoute {
  readonly region: Region;
  readonly leader: Peer | undefined;
}

export class Placement {
  readonly keyspaceName: string | undefined;
  #keyspace: number | undefined;
  /** The greatest timestamp that this client has received; 0 before the first. */
  latest: bigint = 0n;
  /** The least one; undefined before the first. */
  earliest: Timestamp | undefined;
  readonly leastTimestamps: LeastTimestamps = new LeastTimestamps();
  readonly clock: OracleClock;
  readonly #ports: Ports;
  readonly #finder: LeaderFinder;
  readonly #keyspaces = new SharedLookups<string, number>();
  readonly #safePoints = new SharedLookups<number | undefined, SafePoints>();
  readonly #levels = new SharedLookups<"level", ReplyTo<"IsBootstrapped">>();
  readonly #oracleRetries = new SharedLookups<"Tso", void>();

  constructor(ports: Ports, endpoints: Endpoints, keyspace?: string) {
    this.keyspaceName = keyspace;
    this.#ports = ports;
    this.clock = new OracleClock(ports);
    this.#finder =
      endpoints instanceof LeaderFinder ? endpoints : new LeaderFinder(ports, endpoints);
  }

  get hasLeader(): boolean {
    return this.#finder.leader !== undefined;
  }

  /** As `clusterId`, but 0 before the first answer. */
  get knownClusterId(): bigint {
    return this.#finder.cluster;
  }

  /** The id that all requests carry. */
  async clusterId(backoff: Backoff): Promise<bigint> {
    if (this.#finder.cluster === 0n) await this.#finder.find(backoff);
    return this.#finder.cluster;
  }

  /** Asks the members where the leader is now, for calls that carry no cluster id. */
  findLeader(backoff: Backoff): Promise<string> {
    return this.#finder.find(backoff);
  }

  /** The id of the client's keyspace, which must be enabled when it is first looked up. */
  async keyspace(backoff: Backoff): Promise<number | undefined> {
    const name = this.keyspaceName;
    if (name === undefined) return undefined;
    return this.#keyspace ?? this.#keyspaces.run(backoff, name, (own) => this.#load(own, name));
  }

  async #load(backoff: Backoff, name: string): Promise<number> {
    while (this.#keyspace === undefined) {
      const attempt = await this.attempt(backoff, "LoadKeyspace", (header) => ({
        method: "LoadKeyspace",
        request: { header, name },
      }));
      if (attempt.ok) this.#keyspace = enabledId(attempt.response);
      else if (attempt.type === ErrorType.ENTRY_NOT_FOUND)
        throw new ClientError("refused", `keyspace ${name} does not exist`);
      else await backoff.wait("placement_rpc", attempt.problem);
    }
    return this.#keyspace;
  }

  /** Names the client's keyspace in calls about safe points and barriers. */
  async gcScope(backoff: Backoff): Promise<KeyspaceScope | undefined> {
    return scopeField(await this.keyspace(backoff));
  }

  /** The region that holds `key`; undefined while none is known. */
  async region(backoff: Backoff, key: Key): Promise<RegionRoute | undefined> {
    const { region, leader } = await this.call(backoff, "GetRegion", (header) => ({
      method: "GetRegion",
      request: GetRegionRequest.make({ header, regionKey: key }),
    }));
    return region === undefined || region.peers.length === 0 ? undefined : { region, leader };
  }

  /** The known regions of `keys`, which ascend. Undefined if PD is too old for this request. */
  async regionsOf(backoff: Backoff, keys: readonly Key[]): Promise<RegionRoute[] | undefined> {
    const ranges = keys.map((key) => ({ startKey: key, endKey: keyAfter(key) }));
    for (;;) {
      const attempt = await this.attempt(backoff, "BatchScanRegions", (header) => ({
        method: "BatchScanRegions",
        request: BatchScanRegionsRequest.make({ header, ranges, limit: keys.length }),
      }));
      if (attempt.ok) {
        // TiKV's PD gives an unknown leader as a peer with id 0.
        return attempt.response.regions.flatMap(({ region, leader }) =>
          region === undefined ? [] : { region, leader: leader?.id === 0 ? undefined : leader },
        );
      }
      if (attempt.code === UNIMPLEMENTED) return undefined;
      await backoff.wait("placement_rpc", attempt.problem);
    }
  }

  /** The region that ends where the one that holds `key` begins. */
  async previousRegion(backoff: Backoff, key: Key): Promise<RegionRoute | undefined> {
    const { region, leader } = await this.call(backoff, "GetPrevRegion", (header) => ({
      method: "GetPrevRegion",
      request: GetRegionRequest.make({ header, regionKey: key }),
    }));
    return region === undefined || region.peers.length === 0 ? undefined : { region, leader };
  }

  /** Undefined if the store is unknown or a tombstone. */
  async store(backoff: Backoff, storeId: number): Promise<Store | undefined> {
    for (;;) {
      const attempt = await this.attempt(backoff, "GetStore", (header) => ({
        method: "GetStore",
        request: GetStoreRequest.make({ header, storeId }),
      }));
      if (attempt.ok) {
        const { store } = attempt.response;
        return store?.state === StoreState.Tombstone ? undefined : store;
      }
      if (isUnknownStore(attempt.problem)) return undefined;
      await backoff.wait("placement_rpc", attempt.problem);
    }
  }

  /** Whether the cluster's feature level includes `feature`. TiKV's PD names no level. */
  async allows(backoff: Backoff, feature: Feature): Promise<boolean> {
    const { featureLevel } = await this.#levels.runFresh(backoff, "level", (own) =>
      this.call(own, "IsBootstrapped", (header) => ({
        method: "IsBootstrapped",
        request: { header },
      })),
    );
    return allows(featureLevel, feature);
  }

  /** A timestamp greater than all that were issued before this call. */
  async timestamp(backoff: Backoff): Promise<Timestamp> {
    const { direct } = this.#ports;
    const askedMs = this.clock.wallMs();
    const { newest } = this.leastTimestamps;
    let issued = direct && (await direct.timestamp());
    if (issued !== undefined) backoff.check();
    else {
      const { timestamp } = await this.#askOracle(backoff);
      if (timestamp === undefined) throw new ClientError("refused", "PD's reply has no timestamp");
      issued = composeTimestamp(timestamp.physical, timestamp.logical);
      this.#finder.noteTimestamp(issued);
    }
    this.clock.record(physicalOf(issued), askedMs);
    if (issued > this.latest) this.latest = issued;
    if (this.earliest === undefined || issued < this.earliest) this.earliest = issued;
    this.leastTimestamps.record(newest, issued);
    return issued;
  }

  /** After a failure one caller retries, and the others ask again when it has succeeded. */
  async #askOracle(backoff: Backoff): Promise<ReplyTo<"Tso">> {
    for (;;) {
      const isFailing = this.#oracleRetries.isRunning("Tso");
      const attempt = isFailing ? undefined : await this.attempt(backoff, "Tso", oneTimestamp);
      if (attempt?.ok === true) return attempt.response;
      if (attempt !== undefined) backoff.noteFailure(attempt.problem);
      const retried: { response?: ReplyTo<"Tso"> } = {};
      await this.#oracleRetries.run(backoff, "Tso", async (own) => {
        if (attempt !== undefined) await own.wait("placement_rpc", attempt.problem);
        retried.response = await this.call(own, "Tso", oneTimestamp);
      });
      if (retried.response !== undefined) return retried.response;
    }
  }

  /** Throws if the call has a timestamp of another cluster. */
  checkTimestamp(call: TikvCall): void {
    this.#finder.checkTimestamp(call);
  }

  /** Whether `timestamp` is too recent for GC to have removed its versions. */
  isYoung(timestamp: Timestamp): boolean {
    return physicalOf(timestamp) > this.clock.monotonicEstimateMs() - YOUNG_MS;
  }

  /** The safe points of `keyspace`, by default the client's own. */
  async safePoints(backoff: Backoff, keyspace?: number): Promise<SafePoints> {
    if (this.keyspaceName !== undefined) await this.keyspace(backoff);
    const id = keyspace ?? this.#keyspace;
    // A read is valid only if the safe point was still below it after the read.
    return this.#safePoints.runFresh(backoff, id, (own) => this.#askSafePoints(own, id));
  }

  async #askSafePoints(backoff: Backoff, keyspace: number | undefined): Promise<SafePoints> {
    const keyspaceScope = scopeField(keyspace);
    for (;;) {
      const attempt = await this.attempt(backoff, "GetGCState", (header) => ({
        method: "GetGCState",
        request: GetGCStateRequest.make({ header, keyspaceScope, excludeGcBarriers: true }),
      }));
      if (attempt.ok) {
        const { gcState } = attempt.response;
        if (gcState === undefined) throw new ClientError("refused", "PD's reply has no GC state");
        const garbage = checkedSafePoint(gcState.gcSafePoint, gcState.uncheckedFrom);
        return { transaction: Timestamp(gcState.txnSafePoint), garbage };
      }
      if (attempt.code === UNIMPLEMENTED) return this.#oneSafePoint(backoff);
      await backoff.wait("placement_rpc", attempt.problem);
    }
  }

  /** Before version 9, PD has only the GC safe point. */
  async #oneSafePoint(backoff: Backoff): Promise<SafePoints> {
    const { safePoint } = await this.call(backoff, "GetGCSafePoint", (header) => ({
      method: "GetGCSafePoint",
      request: GetGCSafePointRequest.make({ header }),
    }));
    return { transaction: Timestamp(safePoint), garbage: Timestamp(safePoint) };
  }

  /**
   * Advances the transaction safe point to `target`, or as far as barriers allow. Returns the new
   * point, which is higher if another client has advanced it further.
   */
  async advanceTransactions(
    backoff: Backoff,
    target: Timestamp,
    keyspace?: number,
  ): Promise<Timestamp> {
    for (;;) {
      const { transaction } = await this.safePoints(backoff, keyspace);
      const keyspaceScope = scopeField(keyspace ?? this.#keyspace);
      if (transaction >= target) return transaction;
      const attempt = await this.attempt(backoff, "AdvanceTxnSafePoint", (header) => ({
        method: "AdvanceTxnSafePoint",
        request: AdvanceTxnSafePointRequest.make({
          header: { ...header, callerComponent: BUILT_IN_COLLECTOR },
          keyspaceScope,
          target,
        }),
      }));
      if (attempt.ok) return Timestamp(attempt.response.newTxnSafePoint);
      await backoff.wait("placement_rpc", attempt.problem);
    }
  }

  /**
   * Lets stores collect at `target`, which is at most the transaction safe point. The caller must
   * have resolved all locks of the scope up to there.
   */
  async advanceGarbage(backoff: Backoff, target: Timestamp, keyspace?: number): Promise<Timestamp> {
    for (;;) {
      const { garbage } = await this.safePoints(backoff, keyspace);
      const keyspaceScope = scopeField(keyspace ?? this.#keyspace);
      if (garbage >= target) return garbage;
      const attempt = await this.attempt(backoff, "AdvanceGCSafePoint", (header) => ({
        method: "AdvanceGCSafePoint",
        request: AdvanceGCSafePointRequest.make({
          header: { ...header, callerComponent: BUILT_IN_COLLECTOR },
          keyspaceScope,
          target,
        }),
      }));
      if (attempt.ok) return Timestamp(attempt.response.newGcSafePoint);
      await backoff.wait("placement_rpc", attempt.problem);
    }
  }

  async call<M extends Method>(
    backoff: Backoff,
    method: M,
    make: (header: RequestHeader) => PdCall,
  ): Promise<ReplyTo<M>> {
    for (;;) {
      const attempt = await this.attempt(backoff, method, make);
      if (attempt.ok) return attempt.response;
      await backoff.wait("placement_rpc", attempt.problem);
    }
  }

  /** Asks the leader once, when it is known. */
  async attempt<M extends Method>(
    backoff: Backoff,
    method: M,
    make: (header: RequestHeader) => PdCall,
  ): Promise<Attempt<ReplyTo<M>>> {
    const finder = this.#finder;
    const leader = finder.leader ?? (await finder.find(backoff));
    const options = { timeoutMs: backoff.timeoutMs(CALL_WITHIN_MS), signal: backoff.signal };
    const call = make(RequestHeader.make({ clusterId: finder.cluster }));
    const answer = await finder.send(leader, call, options);
    let problem: string;
    let code = 0;
    let type: ErrorType = ErrorType.OK;
    if (answer.ok) {
      const response = answer.reply.response as ReplyTo<M>;
      const { header } = response as { readonly header?: ResponseHeader };
      const mismatch = finder.mismatch(header?.clusterId ?? 0n);
      if (mismatch !== undefined) problem = mismatch;
      else if (header?.error === undefined || header.error.type === 0) {
        if (!BEFORE_BOOTSTRAP.has(method)) finder.noteBootstrapped(true);
        return { ok: true, response };
      } else ({ message: problem, type } = header.error);
      if (type === ErrorType.NOT_BOOTSTRAPPED) finder.noteBootstrapped(false);
    } else {
      ({ message: problem, code } = answer);
      if (code === PERMISSION_DENIED) throw new ClientError("refused", problem);
    }
    finder.noteFailure(backoff, leader, answer, problem);
    const server = this.#ports.database ?? `${method} to PD at ${leader}`;
    return { ok: false, problem: `${server}: ${problem}`, code, type };
  }
}

const oneTimestamp = (header: RequestHeader): PdCall => ({
  method: "Tso",
  request: TsoRequest.make({ header, count: 1 }),
});

const scopeField = (id: number | undefined): KeyspaceScope | undefined =>
  id === undefined ? undefined : { keyspace: { case: "keyspaceId", value: id } };

function enabledId({ keyspace: meta }: ReplyTo<"LoadKeyspace">): number {
  if (meta === undefined || meta.keyspace?.case === "keyspaceIdentity") {
    throw new ClientError("refused", "PD's reply has no keyspace of API version 2");
  }
  // Older versions of PD leave out an id of 0.
  if (meta.state === KeyspaceState.ENABLED) return meta.keyspace?.value ?? 0;
  throw new ClientError("refused", `keyspace ${meta.name} is ${KeyspaceStateName(meta.state)}`);
}
