/**
 * Checks the scans of GC. The safe point passes no key that was not scanned up to it, and no lock.
 * A store gets a bounded number of scans at once. A round repeats no scan without a reason.
 */
import { checkName, passed, violated } from "../../checkers/verdict.ts";
import type { World } from "../../kernel/world.ts";
import type { GcModel, ModelObserver, ModelRegion } from "./model.ts";

const GC_SCANS = checkName("GC scans");
/** The bound of docs/reference/limits.md. */
const SCANS_PER_STORE = 16;

export class ScanChecker implements ModelObserver {
  readonly #world: World;
  readonly #model: GcModel;
  readonly #load = new Map<number, number>();
  /** The target of each cell's last successful scan. */
  readonly #scannedAt: bigint[];
  /** The cells that had a lock, or whose regions have split or merged, during this round. */
  readonly #repeatable = new Set<number>();
  #target = 0n;
  #hasFailed = false;

  constructor(world: World, model: GcModel) {
    this.#world = world;
    this.#model = model;
    this.#scannedAt = Array.from({ length: model.cells }, () => 0n);
  }

  expect(holds: boolean, problem: string): void {
    if (holds) passed(this.#world, GC_SCANS);
    else violated(this.#world, GC_SCANS, problem, { nodes: [] });
  }

  reshaped({ first, end }: ModelRegion): void {
    for (let cell = first; cell < end; cell++) this.#repeatable.add(cell);
  }

  /** Call it after each attempt at a round, once PD knows the current regions. */
  attemptEnded(hasFailed: boolean): void {
    // An attempt that has failed before any scan succeeded has nothing to continue.
    const isComplete = this.#scannedAt.every((target) => target === this.#target);
    this.#hasFailed = hasFailed && !isComplete;
    if (!hasFailed && this.#model.gcState.gcSafePoint === this.#target) this.#repeatable.clear();
  }

  loadChanged(storeId: number, change: 1 | -1): void {
    const load = (this.#load.get(storeId) ?? 0) + change;
    this.#load.set(storeId, load);
    this.expect(load <= SCANS_PER_STORE, `store ${storeId} has ${load} scans at once`);
  }

  scanned({ first, end, region }: ModelRegion, target: bigint): void {
    this.expect(!this.#hasFailed || target === this.#target, "a failed round starts over");
    this.#target = target;
    let isNeeded = false;
    for (let cell = first; cell < end; cell++) {
      if (this.#model.locks.has(cell)) this.#repeatable.add(cell);
      isNeeded ||= this.#scannedAt[cell] !== target || this.#repeatable.has(cell);
      this.#scannedAt[cell] = target;
    }
    this.expect(isNeeded, `region ${region.id} is scanned again up to ${target}`);
  }

  advanced(safePoint: bigint): void {
    const missed = this.#scannedAt.findIndex((target) => target < safePoint);
    this.expect(missed < 0, `the safe point moves to ${safePoint} without a scan of key ${missed}`);
    for (const [cell, startTs] of this.#model.locks)
      this.expect(startTs > safePoint, `the safe point passes the lock of key ${cell}`);
  }
}
