/**
 * `/ready` of a store: it has registered with PD, and its replicas have caught up. A follower does
 * not know its leader's commit index, so it is checked with a follower read of no keys, which
 * succeeds once a read index is applied. As in TiKV, a store catches up only once per start.
 */
import * as idMap from "../../engine/base/id-map.ts";
import {
  APIVersion,
  Context,
  RawBatchGetRequest,
  type RawBatchGetResponse,
} from "../../engine/protocol/gen/kvrpcpb.ts";
import { leader } from "../../engine/raft/query.ts";
import { isDetached } from "../../engine/region/detached.ts";
import { isMergeSource } from "../../engine/region/merge/state.ts";
import * as engine from "../../engine/store/index.ts";
import type { Replica, StoreState } from "../../engine/store/index.ts";
import type { Requests } from "../service/requests.ts";

/** From the first check: how long to wait for replicas that cannot be checked, and for new ones. */
export const GRACE_MS = 30_000;
/** How long one call waits for the reads. They go on afterwards. */
const WAIT_MS = 1000;
const READS_AT_ONCE = 128;
const SHOWN_REGIONS = 5;

export class Readiness {
  readonly #state: () => StoreState;
  readonly #requests: Pick<Requests, "ask">;
  readonly #nowMs: () => number;
  /** By region id: whether its replica has caught up. */
  readonly #regions = new Map<number, boolean>();
  #graceEndsMs: number | undefined;
  #reading: Promise<void> | undefined;
  #hasCaughtUp = false;

  constructor(
    state: () => StoreState,
    requests: Pick<Requests, "ask">,
    nowMs: () => number = () => performance.now(),
  ) {
    this.#state = state;
    this.#requests = requests;
    this.#nowMs = nowMs;
  }

  /** Why the store is not ready, or undefined if it is. */
  async problem(): Promise<string | undefined> {
    const failure = engine.diskFailure(this.#state());
    if (failure !== undefined) return `the disk has failed at ${failure.file}`;
    if (!engine.isJoined(this.#state())) return "the store has not registered with PD";
    if (this.#hasCaughtUp) return undefined;
    this.#graceEndsMs ??= this.#nowMs() + GRACE_MS;
    const isInGrace = this.#nowMs() < this.#graceEndsMs;
    for (const { region } of isInGrace ? engine.replicas(this.#state()) : []) {
      if (!this.#regions.has(region.id)) this.#regions.set(region.id, false);
    }
    this.#reading ??= this.#readAll().finally(() => (this.#reading = undefined));
    await within(WAIT_MS, this.#reading);
    const problem = this.#lagging(isInGrace);
    this.#hasCaughtUp ||= problem === undefined;
    if (this.#hasCaughtUp) this.#regions.clear();
    return problem;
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

  async #readAll(): Promise<void> {
    const replicas = this.#pending().filter(canBeChecked);
    for (let at = 0; at < replicas.length; at += READS_AT_ONCE) {
      await Promise.all(replicas.slice(at, at + READS_AT_ONCE).map((each) => this.#read(each)));
    }
  }

  #read({ region, peer }: Replica): Promise<void> {
    const context = Context.make({
      regionId: region.id,
      regionEpoch: region.regionEpoch,
      peer,
      replicaRead: true,
      apiVersion: this.#state().config.region.raw.apiV2 === true ? APIVersion.V2 : APIVersion.V1,
    });
    return new Promise((resolve) => {
      this.#requests.ask("RawBatchGet", RawBatchGetRequest.make({ context }), {
        answered: (response) => {
          const { regionError, pairs } = response as RawBatchGetResponse;
          if (regionError === undefined && pairs.length === 0) this.#regions.set(region.id, true);
          resolve();
        },
        refused: () => resolve(),
      });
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

async function within(ms: number, work: Promise<void>): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  await Promise.race([work, new Promise((resolve) => (timer = setTimeout(resolve, ms)))]);
  clearTimeout(timer);
}
