/**
 * How a client reaches the region of a key, as TiKV's clients do: a cache of regions filled by the
 * placement driver, the leader it last heard of, and a retry for each region error.
 *
 * A write is sent again only after an answer which says that it was not carried out. Where that is
 * not known, its outcome is `unknown`.
 */
import { inRange, type Key } from "../../engine/base/bytes.ts";
import type { Error as RegionError } from "../../engine/protocol/gen/errorpb.ts";
import { Context } from "../../engine/protocol/gen/kvrpcpb.ts";
import type { Peer, Region } from "../../engine/protocol/gen/metapb.ts";
import { GetRegionRequest } from "../../engine/protocol/gen/pdpb.ts";
import type { TikvCall, TikvReply } from "../../engine/protocol/services.ts";
import { overlaps } from "../../engine/region/descriptor.ts";
import { below, pick, type Random } from "../base/random.ts";
import { clientState } from "../cluster/client-state.ts";
import { contextOf } from "../cluster/replicas.ts";
import type { Client } from "../kernel/world.ts";
import type { Operation } from "./operations.ts";
import type { ClientContext } from "./definition.ts";
import { type Script, ScriptClient } from "./script-client.ts";

/** What to do in the region of `key`. */
export interface RegionRequest {
  readonly key: Key;
  readonly writes: boolean;
  /** A read that any replica may answer. */
  readonly anyReplica?: boolean;
  /** The call, for the region as it is now known; undefined where it can no longer be made. */
  prepare(context: Context, region: Region): TikvCall | undefined;
}

/** `refused`: certainly not carried out. */
export type Result =
  { readonly type: "ok"; readonly reply: TikvReply } | { readonly type: "refused" | "unknown" };

interface Located {
  readonly region: Region;
  leader: Peer | undefined;
}

/** Operations that take longer have failed. */
const PATIENCE_US = 5_000_000;
const CALL_US = 1_500_000;
/** Later attempts of a replica read go to the leader. */
const REPLICA_ATTEMPTS = 4;

export class Session {
  readonly #client: ScriptClient;
  #regions: Located[] = [];

  constructor(client: ScriptClient) {
    this.#client = client;
  }

  /** `random` decides whom to ask, and how long to wait. */
  *send(random: Random, request: RegionRequest): Script<Result> {
    const clients = clientState(this.#client.world);
    clients.operationsInFlight += 1;
    const result = yield* this.#retry(random, request);
    clients.operationsInFlight -= 1;
    return result;
  }

  *#retry(random: Random, request: RegionRequest): Script<Result> {
    const { world } = this.#client;
    const { key, writes, anyReplica = false } = request;
    const pause = (us: number): Script => this.#client.sleep(us + below(random, us));
    const expiresUs = world.timeUs + PATIENCE_US;
    for (let attempts = 0; world.timeUs < expiresUs;) {
      const located = this.#regions.find(({ region }) =>
        inRange(key, region.startKey, region.endKey),
      );
      if (located === undefined) {
        if (!(yield* this.#locate(key, expiresUs - world.timeUs))) yield* pause(100_000);
        continue;
      }
      const { region } = located;
      const replicaRead = anyReplica && attempts < REPLICA_ATTEMPTS;
      const peer = (replicaRead ? undefined : located.leader) ?? pick(random, region.peers);
      const call = request.prepare(contextOf(region, peer, { replicaRead }), region);
      if (call === undefined) break;
      attempts += 1;
      const store = world.stores.find(({ id }) => id === peer.storeId);
      const outcome = store && (yield* this.#client.call(store, call, CALL_US));
      if (outcome?.type !== "reply") {
        // A store that is not found has lost its disk. Any other may have carried the call out.
        if (store === undefined) this.#forget(region);
        located.leader = undefined;
        if (store !== undefined && writes) return { type: "unknown" };
        yield* pause(50_000);
        continue;
      }
      const reply = outcome.reply as TikvReply;
      const error = (reply.response as { readonly regionError?: RegionError }).regionError;
      if (error === undefined) return { type: "ok", reply };
      if (error.undeterminedResult !== undefined && writes) return { type: "unknown" };
      yield* pause(this.#learn(located, error));
    }
    return { type: "refused" };
  }

  /** False if PD has told nothing new. */
  *#locate(regionKey: Key, timeoutUs: number): Script<boolean> {
    const reply = yield* this.#client.askPd(
      (header) => ({ method: "GetRegion", request: GetRegionRequest.make({ header, regionKey }) }),
      timeoutUs,
    );
    if (reply?.method === "GetMembers") return this.#client.clusterId !== 0n;
    return (
      reply?.method === "GetRegion" && this.#cache(reply.response.region, reply.response.leader)
    );
  }

  /** Updates the cache, and returns how long to wait. */
  #learn(located: Located, error: RegionError): number {
    if (error.notLeader !== undefined) {
      located.leader = error.notLeader.leader;
      return located.leader === undefined ? 100_000 : 1000;
    }
    const moved =
      error.epochNotMatch ??
      error.regionNotFound ??
      error.keyNotInRegion ??
      error.mismatchPeerId ??
      error.storeNotMatch ??
      error.regionNotInitialized;
    if (moved === undefined) return 100_000;
    this.#forget(located.region);
    for (const region of error.epochNotMatch?.currentRegions ?? []) this.#cache(region, undefined);
    return 20_000;
  }

  #cache(region: Region | undefined, leader: Peer | undefined): boolean {
    if (region === undefined || region.peers.length === 0) return false;
    this.#forget(region);
    this.#regions.push({ region, leader });
    return true;
  }

  #forget(region: Region): void {
    this.#regions = this.#regions.filter((known) => !overlaps(known.region, region));
  }
}

/** A client whose operations go through one session. It ends when `body` gives false. */
export const sessionClient = (
  context: ClientContext,
  body: (session: Session, operation: Operation) => Script<boolean | void>,
): Client =>
  new ScriptClient(context, (client) => {
    const session = new Session(client);
    return client.operate(context.thinkUs, (operation) => body(session, operation));
  });
