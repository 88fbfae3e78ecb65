/**
 * The client's line to the placement driver: it follows the leader among the members, and asks it
 * for regions, stores and timestamps.
 */
import type { Key } from "../base/bytes.ts";
import { type Peer, type Region, type Store, StoreState } from "../protocol/gen/metapb.ts";
import {
  AdvanceGCSafePointRequest,
  AdvanceTxnSafePointRequest,
  GetGCSafePointRequest,
  GetGCStateRequest,
  GetMembersRequest,
  GetRegionRequest,
  GetStoreRequest,
  IsBootstrappedRequest,
  RequestHeader,
  type ResponseHeader,
  TsoRequest,
  ErrorType,
  type KeyspaceScope,
} from "../protocol/gen/pdpb.ts";
import type { PdCall, PdReply } from "../protocol/services.ts";
import { PERMISSION_DENIED, UNIMPLEMENTED } from "../protocol/status.ts";
import { composeTimestamp, physicalOf, Timestamp } from "../base/timestamp.ts";
import type { Backoff } from "./backoff.ts";
import { ClientError } from "./errors.ts";
import type { Ports } from "./ports.ts";
import { KeyspaceState, KeyspaceStateName } from "../protocol/gen/keyspacepb.ts";

const NOT_PD = "not a PD endpoint, perhaps a store: GetMembers is unimplemented";
const CALL_WITHIN_MS = 3000;
/** TiDB keeps versions for ten minutes at least; stores that keep them for less say so. */
const YOUNG_MS = 300_000;
export type ReplyTo<M extends PdCall["method"]> = Extract<
  PdReply,
  { readonly method: M }
>["response"];

type Method = PdCall["method"];

/** How far versions are collected. */
export interface SafePoints {
  /** Nobody reads, or begins to write, below it. */
  readonly transaction: Timestamp;
  /** At most that: what nobody at or above it sees is garbage. */
  readonly garbage: Timestamp;
}

export type Attempt<Response> =
  | { readonly ok: true; readonly response: Response }
  /** `problem` is a phrase for people, `code` the gRPC status where there was one. */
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
  readonly #ports: Ports;
  /** Where members may be found; those that are learned of are added. */
  readonly #endpoints: Set<string>;
  #leader: string | undefined;
  /** Why each endpoint last failed to name a leader. */
  readonly #failures = new Map<string, string>();
  #cluster = 0n;
  /** The oracle's time as last heard, and when that was here. */
  #oracle: { readonly ms: number; readonly heardMs: number } | undefined;

  constructor(ports: Ports, endpoints: readonly string[], keyspace?: string) {
    this.keyspaceName = keyspace;
    this.#ports = ports;
    this.#endpoints = new Set(endpoints);
  }

  /** The id that all requests carry. */
  async clusterId(backoff: Backoff): Promise<bigint> {
    while (this.#cluster === 0n) {
      if ((await this.#findLeader(backoff)) === undefined)
        await backoff.wait("placement_rpc", this.#noLeader());
    }
    return this.#cluster;
  }

  /** The id of the client's keyspace, which must be enabled when it is first looked up. */
  async keyspace(backoff: Backoff): Promise<number | undefined> {
    const name = this.keyspaceName;
    if (name === undefined) return undefined;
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
      // PD has no error type for this.
      if (/invalid store ID \d+, not found/.test(attempt.problem)) return undefined;
      await backoff.wait("placement_rpc", attempt.problem);
    }
  }

  /** A timestamp greater than every one that was given before it was asked for. */
  async timestamp(backoff: Backoff): Promise<Timestamp> {
    const { timestamp } = await this.call(backoff, "Tso", (header) => ({
      method: "Tso",
      request: TsoRequest.make({ header, count: 1 }),
    }));
    if (timestamp === undefined) throw new ClientError("refused", "PD's reply has no timestamp");
    this.#oracle = { ms: timestamp.physical, heardMs: this.#ports.clock.nowMs() };
    return composeTimestamp(timestamp.physical, timestamp.logical);
  }

  /** Whether `timestamp` is so young that nobody has collected what was there then. */
  isYoung(timestamp: Timestamp): boolean {
    if (this.#oracle === undefined) return false;
    const { ms, heardMs } = this.#oracle;
    return physicalOf(timestamp) > ms + this.#ports.clock.nowMs() - heardMs - YOUNG_MS;
  }

  /** How far versions are collected in `keyspace`, by default the client's own. */
  async safePoints(backoff: Backoff, keyspace?: number): Promise<SafePoints> {
    if (this.keyspaceName !== undefined) await this.keyspace(backoff);
    const keyspaceScope = scopeField(keyspace ?? this.#keyspace);
    for (;;) {
      const attempt = await this.attempt(backoff, "GetGCState", (header) => ({
        method: "GetGCState",
        request: GetGCStateRequest.make({ header, keyspaceScope, excludeGcBarriers: true }),
      }));
      if (attempt.ok) {
        const { gcState } = attempt.response;
        if (gcState === undefined) throw new ClientError("refused", "PD's reply has no GC state");
        const { txnSafePoint, gcSafePoint } = gcState;
        return { transaction: Timestamp(txnSafePoint), garbage: Timestamp(gcSafePoint) };
      }
      if (attempt.code === UNIMPLEMENTED) return this.#oneSafePoint(backoff);
      await backoff.wait("placement_rpc", attempt.problem);
    }
  }

  /** Before version 9 PD knows only the point below which there is garbage. */
  async #oneSafePoint(backoff: Backoff): Promise<SafePoints> {
    const { safePoint } = await this.call(backoff, "GetGCSafePoint", (header) => ({
      method: "GetGCSafePoint",
      request: GetGCSafePointRequest.make({ header }),
    }));
    return { transaction: Timestamp(safePoint), garbage: Timestamp(safePoint) };
  }

  /**
   * Moves the transaction safe point to `target`, or as far as barriers let it; returns where it is
   * then, which is beyond where another has moved it further.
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
        request: AdvanceTxnSafePointRequest.make({ header, keyspaceScope, target }),
      }));
      if (attempt.ok) return Timestamp(attempt.response.newTxnSafePoint);
      await backoff.wait("placement_rpc", attempt.problem);
    }
  }

  /** Declares garbage below `target`, which is at most the transaction safe point. */
  async advanceGarbage(backoff: Backoff, target: Timestamp, keyspace?: number): Promise<Timestamp> {
    for (;;) {
      const { garbage } = await this.safePoints(backoff, keyspace);
      const keyspaceScope = scopeField(keyspace ?? this.#keyspace);
      if (garbage >= target) return garbage;
      const attempt = await this.attempt(backoff, "AdvanceGCSafePoint", (header) => ({
        method: "AdvanceGCSafePoint",
        request: AdvanceGCSafePointRequest.make({ header, keyspaceScope, target }),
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
    const clusterId = await this.clusterId(backoff);
    let leader = this.#leader ?? (await this.#findLeader(backoff));
    for (; leader === undefined; leader = await this.#findLeader(backoff)) {
      await backoff.wait("placement_rpc", this.#noLeader());
    }
    const options = { timeoutMs: backoff.timeoutMs(CALL_WITHIN_MS), signal: backoff.signal };
    const call = make(RequestHeader.make({ clusterId }));
    const answer = await this.#ports.transport.pd(leader, call, options);
    let problem: string;
    let code = 0;
    let type: ErrorType = ErrorType.OK;
    if (answer.ok) {
      const response = answer.reply.response as ReplyTo<M>;
      const { header } = response as { readonly header?: ResponseHeader };
      if (header?.error === undefined || header.error.type === 0) return { ok: true, response };
      ({ message: problem, type } = header.error);
    } else {
      ({ message: problem, code } = answer);
      if (code === PERMISSION_DENIED) throw new ClientError("refused", problem);
    }
    // Who answers that it does not know the call, and whom nobody waited for, may lead all the
    // same.
    const isTold = code === UNIMPLEMENTED || (!answer.ok && answer.reason === "cancelled");
    if (!isTold) this.#leader = undefined;
    return { ok: false, problem: `${method} to PD at ${leader}: ${problem}`, code, type };
  }

  /** Asks every member it knows, one after another, until one names the leader. */
  async #findLeader(backoff: Backoff): Promise<string | undefined> {
    if (this.#endpoints.size === 0)
      throw new ClientError("misuse", "the list of PD endpoints is empty");
    for (const endpoint of this.#endpoints) {
      const failed = (cause: string): void => {
        this.#failures.set(endpoint, cause);
        backoff.noteFailure(this.#noLeader());
      };
      const options = { timeoutMs: backoff.timeoutMs(1000), signal: backoff.signal };
      const call: PdCall = { method: "GetMembers", request: GetMembersRequest.make() };
      const answer = await this.#ports.transport.pd(endpoint, call, options);
      if (!answer.ok) failed(answer.code === UNIMPLEMENTED ? NOT_PD : answer.message);
      if (!answer.ok || answer.reply.method !== "GetMembers") continue;
      const { header, leader, members } = answer.reply.response;
      for (const { clientUrls } of members) {
        for (const url of clientUrls) this.#endpoints.add(endpointOf(url));
      }
      const [url] = leader?.clientUrls ?? [];
      if (url === undefined || (header?.clusterId ?? 0n) === 0n) {
        failed(header?.error?.message ?? "no leader is elected");
        continue;
      }
      const clusterId = header?.clusterId ?? 0n;
      if (!(await this.#mayAdopt(backoff, endpointOf(url), clusterId))) {
        failed(
          `cluster ${clusterId} has replaced ${this.#cluster}, and is empty or does not answer`,
        );
        continue;
      }
      this.#failures.clear();
      this.#cluster = clusterId;
      this.#leader = endpointOf(url);
      return this.#leader;
    }
    return undefined;
  }

  /** A PD that has lost its data has another cluster id, and may issue old timestamps again. */
  async #mayAdopt(backoff: Backoff, leader: string, clusterId: bigint): Promise<boolean> {
    if (this.#cluster === 0n || this.#cluster === clusterId) return true;
    const request = IsBootstrappedRequest.make({ header: RequestHeader.make({ clusterId }) });
    const options = { timeoutMs: backoff.timeoutMs(1000), signal: backoff.signal };
    const answer = await this.#ports.transport.pd(
      leader,
      { method: "IsBootstrapped", request },
      options,
    );
    return (
      answer.ok && answer.reply.method === "IsBootstrapped" && answer.reply.response.bootstrapped
    );
  }

  #noLeader(): string {
    const causes = [...this.#failures].map(([endpoint, cause]) => `${endpoint}: ${cause}`);
    return `cannot find the PD leader (${causes.join("; ")})`;
  }
}

/** `host:port` of a URL or of an address. */
const endpointOf = (url: string): string => url.replace(/^https?:\/\//, "").replace(/\/$/, "");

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
