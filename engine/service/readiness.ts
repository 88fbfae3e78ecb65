/**
 * `/ready` of a store: it has registered with PD, and its replicas have caught up. A follower does
 * not know its leader's commit index, so it is checked with a follower read of no keys, which
 * succeeds once a read index is applied. As in TiKV, a store catches up only once per start.
 */
import { describeStop } from "../storage/disk.ts";
import * as idMap from "../base/id-map.ts";
import {
  APIVersion,
  Context,
  RawBatchGetRequest,
  type RawBatchGetResponse,
} from "../protocol/gen/kvrpcpb.ts";
import { leader } from "../raft/query.ts";
import { isDetached } from "../region/detached.ts";
import { isMergeSource } from "../region/merge-state.ts";
import * as engine from "../store/index.ts";
import type { Replica, StoreState } from "../store/index.ts";
import type { Server, Timers } from "./ports.ts";
import { AWAITS_REPAIR } from "../region/errors.ts";

/** From the first check: how long to wait for replicas that cannot be checked, and for new ones. */
export const GRACE_MS = 30_000;
/** How long one call waits for the reads. They go on afterwards. */
const WAIT_MS = 1000;
const READS_AT_ONCE = 128;
const SHOWN_REGIONS = 5;

export class Readiness {
  readonly #state: () => StoreState;
  readonly #server: Server;
  readonly #timers: Timers;
  /** By region id: whether its replica has caught up. */
  readonly #regions = new Map<number, boolean>();
  #graceEndsMs: number | undefined;
  /**
   * The replicas that the current round has yet to read, and the number of its reads in progress.
   */
  #unread: Replica[] = [];
  #reading = 0;
  /** Checks that wait for the end of the round. */
  readonly #waiting = new Set<() => void>();
  #hasCaughtUp = false;

  constructor(state: () => StoreState, server: Server, timers: Timers) {
    this.#state = state;
    this.#server = server;
    this.#timers = timers;
  }

  /** Calls `done` once, with the reason why the store is not ready, or undefined if it is. */
  check(done: (problem: string | undefined) => void): void {
    const failure = engine.diskFailure(this.#state());
    if (failure !== undefined) return done(describeStop(failure.reason, failure.file));
    if (!engine.isJoined(this.#state())) return done("the store has not registered with PD");
    if (this.#hasCaughtUp) return done(undefined);
    this.#graceEndsMs ??= this.#timers.nowMs() + GRACE_MS;
    const isInGrace = this.#timers.nowMs() < this.#graceEndsMs;
    for (const { region } of isInGrace ? engine.replicas(this.#state()) : []) {
      this.#regions.getOrInsert(region.id, false);
    }
    const finish = (): void => {
      this.#waiting.delete(finish);
      this.#timers.clear(timer);
      const problem = this.#lagging(isInGrace);
      this.#hasCaughtUp ||= problem === undefined;
      if (this.#hasCaughtUp) this.#regions.clear();
      done(problem);
    };
    const timer = this.#timers.set(WAIT_MS, finish);
    this.#waiting.add(finish);
    if (this.#reading > 0) return;
    this.#unread = this.#pending().filter(canBeChecked);
    this.#readNext();
  }

  #lagging(isInGrace: boolean): string | undefined {
    const pending = this.#pending();
    const behind = pending.filter(canBeChecked);
    const stuck = pending.filter((replica) => !canBeChecked(replica));
    const total = this.#state().replicas.byId.size;
    // If most regions have no leader, it is this store that is cut off.
    const awaited = isInGrace || 2 * stuck.length > total ? stuck : [];
    const problems = [
      ...describe(behind, total, "have not caught up with their leaders"),
      ...describe(awaited, total, "have no leader or are out of service"),
    ];
    return problems.length === 0 ? undefined : problems.join("; ");
  }

  /** A hibernating replica has applied its leader's whole log, and is not woken. */
  #pending(): Replica[] {
    const { byId, activity } = this.#state().replicas;
    const pending: Replica[] = [];
    for (const [id, hasCaughtUp] of this.#regions) {
      if (hasCaughtUp) continue;
      const replica = idMap.get(byId, id);
      if (idMap.has(activity.hibernating, id)) this.#regions.set(id, true);
      else if (replica !== undefined) pending.push(replica);
    }
    return pending;
  }

  #readNext(): void {
    const replicas = this.#unread.splice(0, READS_AT_ONCE);
    this.#reading = replicas.length;
    for (const replica of replicas) this.#read(replica);
    if (replicas.length === 0) for (const finish of Array.from(this.#waiting)) finish();
  }

  #readEnded(): void {
    this.#reading -= 1;
    if (this.#reading === 0) this.#readNext();
  }

  #read({ region, peer }: Replica): void {
    const context = Context.make({
      regionId: region.id,
      regionEpoch: region.regionEpoch,
      peer,
      replicaRead: true,
      apiVersion: this.#state().config.region.raw.apiV2 === true ? APIVersion.V2 : APIVersion.V1,
    });
    this.#server.ask("RawBatchGet", RawBatchGetRequest.make({ context }), {
      answered: (response) => {
        const { regionError, pairs } = response as RawBatchGetResponse;
        const hasApplied = regionError === undefined || regionError.message === AWAITS_REPAIR;
        if (hasApplied && pairs.length === 0) this.#regions.set(region.id, true);
        this.#readEnded();
      },
      refused: () => this.#readEnded(),
    });
  }
}

const canBeChecked = (replica: Replica): boolean =>
  leader(replica.raft) !== undefined &&
  replica.damaged === undefined &&
  !replica.region.isInFlashback &&
  !isMergeSource(replica) &&
  !isDetached(replica);

function describe(replicas: readonly Replica[], total: number, what: string): string[] {
  if (replicas.length === 0) return [];
  const ids = replicas.slice(0, SHOWN_REGIONS).map(({ region }) => region.id);
  const more = replicas.length > SHOWN_REGIONS ? ", …" : "";
  return [`${replicas.length} of ${total} regions ${what} (${ids.join(", ")}${more})`];
}
