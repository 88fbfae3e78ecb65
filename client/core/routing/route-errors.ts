/**
 * Handles each region error and each failed call to a store, as TiKV's clients do: it corrects the
 * caches, and then pauses or throws.
 */
import type { Error as RegionError, ServerIsBusy } from "../../../engine/protocol/gen/errorpb.ts";
import { isOverloadReason } from "../../../engine/protocol/overload.ts";
import type { TikvReply } from "../../../engine/protocol/services.ts";
import type { Backoff, BackoffClass } from "../calls/backoff.ts";
import { finalFailure, isFinal, tooLargeFailure } from "../calls/call-errors.ts";
import { outlastsCall } from "../calls/error-texts.ts";
import { causedBy, ClientError } from "../errors.ts";
import type { LeaderSearches } from "./leader-searches.ts";
import type { Answer, CallFailure } from "../ports.ts";
import { isEarlier, type RegionCache, type Route } from "./regions.ts";
import type { SendOptions } from "./send-options.ts";
import type { StoreCache } from "./stores.ts";
import type { StoreHealth } from "./store-health.ts";

/** The refusal, if an overloaded store has not started the call. */
export function overloadOf(answer: Answer<TikvReply>): ServerIsBusy | undefined {
  if (!answer.ok) return undefined;
  const { regionError } = answer.reply.response as { readonly regionError?: RegionError };
  const busy = regionError?.serverIsBusy;
  return busy !== undefined && isOverloadReason(busy.reason) ? busy : undefined;
}

export class RouteErrors {
  readonly #regions: RegionCache;
  readonly #stores: StoreCache;
  readonly #health: StoreHealth;
  readonly #searches: LeaderSearches;
  readonly #database: string | undefined;

  constructor(
    regions: RegionCache,
    stores: StoreCache,
    health: StoreHealth,
    searches: LeaderSearches,
    database: string | undefined,
  ) {
    this.#database = database;
    this.#health = health;
    this.#regions = regions;
    this.#stores = stores;
    this.#searches = searches;
  }

  /** Handles a call that got no reply, or a gRPC error. */
  async onFailure(
    backoff: Backoff,
    route: Route,
    { reason, code, message }: CallFailure,
    options: SendOptions,
  ): Promise<void> {
    const isAbandoned = reason !== "refused" && backoff.isAbandoned;
    if (isAbandoned) this.#health.suspect(route);
    if (reason === "cancelled") {
      // The store may still execute the call.
      backoff.sent.uncertain = true;
      const error = options.repeatable
        ? new ClientError("cancelled", "cancelled")
        : new ClientError("undetermined", "cancelled after the request was sent");
      throw causedBy(backoff.signal, error);
    }
    const final = finalFailure({ reason, code, message });
    if (final !== undefined) throw final;
    if (!isAbandoned) this.#leave(route, reason);
    if (reason === "lost" && !options.repeatable) {
      throw new ClientError("undetermined", `no reply from ${this.#nameOf(route)}: ${message}`);
    }
    if (reason === "lost") backoff.sent.uncertain = true;
    const because = `${this.#nameOf(route)}: ${message}`;
    if (outlastsCall(message) && backoff.deadlineMs < Infinity) {
      backoff.noteFailure(because);
      backoff.giveUp();
    }
    if (isAbandoned) await backoff.wait("store_rpc", because);
    else await this.#awaitLeader(backoff, route, options, "store_rpc", because);
  }

  /** A call that no store has got had no effect, so even one that is not repeatable is retried. */
  async onUnsent(
    backoff: Backoff,
    route: Route,
    { reason, message }: CallFailure,
    options: SendOptions,
  ): Promise<void> {
    const because = `${this.#nameOf(route)}: ${message}`;
    const { isAbandoned, sent } = backoff;
    sent.count -= 1;
    (sent.refused ??= new Set()).add(backoff);
    if (!isAbandoned) this.#leave(route, "lost");
    else this.#health.suspect(route);
    if (reason === "cancelled")
      throw causedBy(backoff.signal, new ClientError("cancelled", "cancelled"));
    if (isAbandoned) await backoff.wait("store_rpc", because);
    else await this.#awaitLeader(backoff, route, options, "store_rpc", because);
    sent.refused.delete(backoff);
  }

  /** Pauses for as long as the store asks. Most callers give up meanwhile. */
  async onOverload(
    backoff: Backoff,
    route: Route,
    { reason, backoffMs }: ServerIsBusy,
  ): Promise<void> {
    this.#health.noteReply(route.peer.storeId);
    this.#health.refusals.note(route.peer.storeId);
    backoff.sent.count -= 1;
    (backoff.sent.refused ??= new Set()).add(backoff);
    await backoff.wait("overload", reason, backoffMs);
    backoff.sent.refused.delete(backoff);
  }

  #nameOf({ peer }: Route): string {
    return this.#database ?? `store ${peer.storeId}`;
  }

  /** The store may be down or have a new address, so another peer is tried. */
  #leave(route: Route, reason: CallFailure["reason"]): void {
    if (reason === "lost") this.#health.noteLoss(route);
    if (this.#searches.isBurst) this.#stores.forgetOldAddress(route.peer.storeId);
    else this.#stores.forgetAddress(route.peer.storeId);
    this.#regions.turnTo(route, undefined);
  }

  /** Updates the caches from the error, and backs off. True if the region has changed. */
  async onRegionError(
    backoff: Backoff,
    route: Route,
    error: RegionError,
    options: SendOptions,
  ): Promise<boolean> {
    const because = error.message;
    if (error.notLeader !== undefined) {
      const { leader } = error.notLeader;
      this.#regions.turnTo(route, leader);
      if (leader === undefined)
        await this.#awaitLeader(backoff, route, options, "region_scheduling", because);
      else if (options.isProbe !== true && this.#health.isSilent(leader.storeId))
        await this.#searches.onDoubtfulHint(backoff, route);
      return false;
    }
    if (error.epochNotMatch !== undefined) {
      return this.#onNewEpoch(backoff, route, error.epochNotMatch.currentRegions, because);
    }
    if (error.undeterminedResult !== undefined) {
      if (!options.repeatable) throw new ClientError("undetermined", because);
      backoff.sent.uncertain = true;
    }
    if (error.raftEntryTooLarge !== undefined) throw tooLargeFailure(because);
    if (isFinal(error)) throw new ClientError("refused", because);
    if (error.serverIsBusy !== undefined) {
      const { backoffMs, reason } = error.serverIsBusy;
      await backoff.wait("server_busy", `the store is busy: ${reason}`, backoffMs);
      return false;
    }
    if (error.diskFull !== undefined) {
      await backoff.wait("disk_full", because);
      return false;
    }
    if (error.maxTimestampNotSynced !== undefined) {
      await backoff.wait("max_timestamp_not_synced", because);
      return false;
    }
    if (error.readIndexNotReady !== undefined || error.proposalInMergingMode !== undefined) {
      await backoff.wait("not_ready", because);
      return false;
    }
    if (error.staleCommand !== undefined || error.undeterminedResult !== undefined) {
      await backoff.wait("stale_command", because);
      return false;
    }
    if (error.storeNotMatch !== undefined) this.#stores.forgetAddress(route.peer.storeId);
    this.#regions.forget(route);
    await this.#awaitLeader(backoff, route, options, "region_miss", because);
    return true;
  }

  #awaitLeader(
    backoff: Backoff,
    route: Route,
    { isProbe }: SendOptions,
    kind: BackoffClass,
    because: string,
  ): Promise<void> {
    return isProbe === true
      ? backoff.wait(kind, because)
      : this.#searches.pause(backoff, route, kind, because);
  }

  /** Either the store has newer regions for the range, or its epoch is older than the client's. */
  async #onNewEpoch(
    backoff: Backoff,
    route: Route,
    regions: readonly Route["region"][],
    because: string,
  ): Promise<boolean> {
    if (regions.some((other) => isEarlier(other, route.region))) {
      await backoff.wait("region_miss", because);
      return false;
    }
    // Another call of the same burst may have entered the new regions already.
    const cached = this.#regions.get(route.region.startKey)?.region.regionEpoch?.version ?? 0;
    if (cached > (route.region.regionEpoch?.version ?? 0)) return true;
    this.#regions.forget(route);
    for (const region of regions) {
      // The regions were one until recently, so the replying store probably leads all of them.
      const leader = region.peers.find(({ storeId }) => storeId === route.peer.storeId);
      this.#regions.put({ region, leader });
    }
    if (regions.length === 0) await backoff.wait("region_miss", because);
    return true;
  }
}
