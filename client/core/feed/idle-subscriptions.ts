/**
 * The idle subscriptions of one watch on one stream. They get the resolved ts of their regions as
 * their own. A later one replaces an earlier one, so a watch that rests or is busy skips rounds.
 */
import type { ResolvedTs } from "../../../engine/protocol/gen/cdcpb.ts";
import { type Name, nameOf } from "./spans.ts";

/** After so many checks without a new resolved ts, the watches of a region look for the cause. */
export const SILENT_CHECKS = 3;

/** Mutable: the idle subscriptions of one stream in one region. */
export interface IdleRegion<Member> {
  readonly id: number;
  ts: bigint;
  /** How many resolved timestamps have come. */
  round: number;
  /** Checks since `ts` last advanced. */
  silentChecks: number;
  readonly all: Set<IdleSubscription<Member>>;
  /** The subscriptions whose watches are not resting. */
  readonly awake: Set<IdleSubscription<Member>>;
}

export interface IdleSubscription<Member> {
  readonly member: Member;
  /** The id by which the member's watch knows it. */
  readonly requestId: bigint;
  readonly region: IdleRegion<Member>;
  /** Only the resolved ts of a later round is new to it, and valid for it. */
  round: number;
}

type Group = ResolvedTs & { readonly regions: number[] };

export class IdleSubscriptions<Member> {
  readonly #all = new Map<Name, IdleSubscription<Member>>();
  /** Subscriptions with a new resolved ts, which the watch could not use when it came. */
  readonly #deferred = new Set<IdleSubscription<Member>>();
  /** Subscriptions whose regions were found silent, and may have advanced since. */
  readonly #silent = new Set<IdleSubscription<Member>>();
  /** What `takeResolved` returns next, by request id and timestamp. */
  readonly #groups = new Map<string, Group>();
  #lastGroup: Group | undefined;
  #isResting = false;

  get size(): number {
    return this.#all.size;
  }

  get isResting(): boolean {
    return this.#isResting;
  }

  hasSilentRegion(): boolean {
    for (const idle of this.#silent) {
      if (idle.region.silentChecks >= SILENT_CHECKS) return true;
      this.#silent.delete(idle);
    }
    return false;
  }

  add(member: Member, requestId: bigint, region: IdleRegion<Member>): void {
    const idle = { member, requestId, region, round: region.round };
    this.#all.set(nameOf(requestId, region.id), idle);
    region.all.add(idle);
    if (!this.#isResting) region.awake.add(idle);
    if (region.silentChecks >= SILENT_CHECKS) this.noteSilence(idle);
  }

  /** The subscription gets the last resolved ts of its region, and none after that. */
  remove(name: Name): void {
    const idle = this.#all.get(name);
    if (idle === undefined) return;
    this.catchUp(idle);
    this.#all.delete(name);
    this.#deferred.delete(idle);
    this.#silent.delete(idle);
    idle.region.all.delete(idle);
    idle.region.awake.delete(idle);
  }

  removeAll(): void {
    for (const name of this.#all.keys()) this.remove(name);
  }

  noteSilence(idle: IdleSubscription<Member>): void {
    this.#silent.add(idle);
  }

  defer(idle: IdleSubscription<Member>): void {
    this.#deferred.add(idle);
  }

  /** Returns false if nothing was deferred. */
  catchUpDeferred(): boolean {
    if (this.#deferred.size === 0) return false;
    for (const idle of this.#deferred) this.catchUp(idle);
    this.#deferred.clear();
    return true;
  }

  /** Notes the last resolved ts of its region for `takeResolved`. */
  catchUp(idle: IdleSubscription<Member>): void {
    const { id, ts, round } = idle.region;
    if (idle.round === round) return;
    idle.round = round;
    const { requestId } = idle;
    if (this.#lastGroup?.ts !== ts || this.#lastGroup.requestId !== requestId) {
      const name = `${requestId}/${ts}`;
      this.#lastGroup = this.#groups.get(name) ?? { regions: [], ts, requestId };
      this.#groups.set(name, this.#lastGroup);
    }
    this.#lastGroup.regions.push(id);
  }

  takeResolved(): readonly ResolvedTs[] {
    if (this.#groups.size === 0) return [];
    const groups = [...this.#groups.values()];
    this.#groups.clear();
    this.#lastGroup = undefined;
    return groups;
  }

  setResting(isResting: boolean): void {
    this.#isResting = isResting;
    for (const idle of this.#all.values()) {
      if (isResting) idle.region.awake.delete(idle);
      else {
        idle.region.awake.add(idle);
        this.catchUp(idle);
      }
    }
  }
}
