/** The feature level that the simulator has chosen for a run. */
import { type PerRun, perRun } from "../kernel/run-state.ts";
import type { World } from "../kernel/world.ts";

/** Mutable: a part with a stand-in for PD chooses the level itself, and records it here. */
export const partLevel: PerRun<{ level?: number }> = perRun(() => ({}));

export const chosenLevel = (world: World): number =>
  partLevel(world).level ?? world.knobs.featureLevel;
