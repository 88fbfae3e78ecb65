/** The groups that are proved unable to recover (`exemptions/`). */
import { type PerRun, perRun } from "../kernel/run-state.ts";
import type { KeyRange } from "../../engine/base/range.ts";

interface Unavailable {
  /** The proofs, by region; 0 is PD. */
  readonly exemptions: Map<number, string>;
  /** The keys of these groups. */
  lost: readonly KeyRange[];
}

export const unavailableOf: PerRun<Unavailable> = perRun(() => ({
  exemptions: new Map(),
  lost: [],
}));
