/**
 * The regions whose calls have expired at one store. They tell an overloaded store from regions
 * that are slow by themselves, which must not hold back the others.
 */

/**
 * If so many regions have had just one expired call, the load is spread so thinly that many
 * affected regions have had none.
 */
const SPREAD_REGIONS = 4;
/** A region is slow by itself if so many calls in a row expire, and the last was overtaken. */
const MAX_UNANSWERED = 4;

export class LateRegions {
  /** The region of the last expired call. */
  last: number | undefined;
  readonly #expired = new Set<number>();
  readonly #expiredOnce = new Set<number>();
  /** The expired calls of each region since its last reply. */
  readonly #unanswered = new Map<number, { count: number; wasOvertaken: boolean }>();
  /** The time of a region's last reply, if a later call had overtaken it. */
  readonly #overtakenMs = new Map<number, number>();

  get areSeveral(): boolean {
    return this.#expired.size >= SPREAD_REGIONS;
  }

  mayInclude(regionId: number): boolean {
    return this.#expired.has(regionId) || this.#expiredOnce.size >= SPREAD_REGIONS;
  }

  isSlowByItself(regionId: number): boolean {
    const calls = this.#unanswered.get(regionId);
    return calls !== undefined && calls.wasOvertaken && calls.count >= MAX_UNANSWERED;
  }

  overtakenMs(regionId: number): number {
    return this.#overtakenMs.get(regionId) ?? 0;
  }

  onExpiry(regionId: number): void {
    if (this.#expired.has(regionId)) this.#expiredOnce.delete(regionId);
    else this.#expiredOnce.add(regionId);
    this.#expired.add(regionId);
    this.last = regionId;
    this.#count(regionId, false);
  }

  /** A call has expired although a later one was answered. */
  onOvertaken(regionId: number): void {
    this.#count(regionId, true);
  }

  /** A reply under a limit does not show that the region can do without it. */
  onReply(regionId: number, isLimited: boolean, overtakenMs: number): void {
    if (overtakenMs > 0) this.#overtakenMs.set(regionId, overtakenMs);
    else this.#overtakenMs.delete(regionId);
    if (isLimited) this.#unanswered.delete(regionId);
    else this.forget(regionId);
  }

  forget(regionId: number): void {
    this.#unanswered.delete(regionId);
    if (this.#expired.delete(regionId)) this.#expiredOnce.delete(regionId);
  }

  clear(): void {
    this.#expired.clear();
    this.#expiredOnce.clear();
    this.#unanswered.clear();
  }

  #count(regionId: number, wasOvertaken: boolean): void {
    const count = (this.#unanswered.get(regionId)?.count ?? 0) + 1;
    this.#unanswered.set(regionId, { count, wasOvertaken });
  }
}
