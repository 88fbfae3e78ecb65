/**
 * The regions whose calls have expired at one store. They tell an overloaded store from regions
 * that are slow by themselves, which must not hold back the others.
 */

/**
 * If so many regions have had just one expired call, the load is spread so thinly that many
 * affected regions have had none.
 */
const SPREAD_REGIONS = 4;
/** A region is slow by itself after so many overtaken calls without a reply. */
const MAX_OVERTAKEN = 4;

export class LateRegions {
  /** The region of the last expired call. */
  last: number | undefined;
  readonly #expired = new Set<number>();
  readonly #expiredOnce = new Set<number>();
  readonly #overtaken = new Map<number, number>();

  mayInclude(regionId: number): boolean {
    return this.#expired.has(regionId) || this.#expiredOnce.size >= SPREAD_REGIONS;
  }

  isSlowByItself(regionId: number): boolean {
    return (this.#overtaken.get(regionId) ?? 0) >= MAX_OVERTAKEN;
  }

  onExpiry(regionId: number): void {
    if (this.#expired.has(regionId)) this.#expiredOnce.delete(regionId);
    else this.#expiredOnce.add(regionId);
    this.#expired.add(regionId);
    this.last = regionId;
  }

  /** A call has expired although a later one was answered. */
  onOvertaken(regionId: number): void {
    this.#overtaken.set(regionId, (this.#overtaken.get(regionId) ?? 0) + 1);
  }

  /** A reply under a limit does not show that the region can do without it. */
  onReply(regionId: number, isLimited: boolean): void {
    if (isLimited) this.#overtaken.delete(regionId);
    else this.forget(regionId);
  }

  forget(regionId: number): void {
    this.#overtaken.delete(regionId);
    if (this.#expired.delete(regionId)) this.#expiredOnce.delete(regionId);
  }

  clear(): void {
    this.#expired.clear();
    this.#expiredOnce.clear();
    this.#overtaken.clear();
  }
}
